import { FakeMesos, type FakeMesosOptions } from '@waiter/testkit/mesos'
import type { Platform } from '../platform.ts'

/** The test double of Mesos as a platform of the scenario. */
export async function openMesosDouble(options: FakeMesosOptions = {}): Promise<Platform & { mesos: FakeMesos }> {
  const credentials = { principal: 'waiter', secret: 'open sesame' }
  const mesos = await FakeMesos.start({ masters: 3, agents: [{}, {}], credentials, ...options })
  mesos.faults.rates = { splitOffer: 0.5, splitRecord: 0.5, duplicateUpdate: 0.2 }
  const settings = { masters: mesos.urls, user: 'nobody', credentials, 'agent-credentials': credentials }
  return {
    mesos,
    config: { 'scheduler-config': { kind: 'mesos', mesos: settings } },
    parameters: {},
    broken: { parameters: { image: 'missing' }, reason: /Failed to pull image/ },
    inventory: () => {
      const launched = mesos.launched().map(({ task_id }) => task_id.value)
      if (new Set(launched).size < launched.length) throw new Error(`an id was launched twice: ${launched}`)
      return { services: [], instances: mesos.running().map(({ info }) => info.task_id.value) }
    },
    onCall: listener => {
      mesos.faults.onCall = ({ type }) => void listener(type)
    },
    [Symbol.asyncDispose]: () => mesos[Symbol.asyncDispose](),
  }
}
