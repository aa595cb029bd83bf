/** Test doubles of Mesos masters and agents. */
export { FakeAgent } from './agent/fake-agent.ts'
export { FakeMesos, type FakeMesosOptions } from './fake-mesos.ts'
