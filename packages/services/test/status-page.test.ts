import {
  asksGrpcHealth,
  computeEffectiveDescription,
  createServicesConfig,
  findStatusPage,
  healthCheckHost,
  judgeHealthStatus,
  noteStatusPage,
  type ServiceDescription,
  type StatusPage,
  type StatusPageRecord,
} from '@waiter/services'
import t from 'tap'

const complete: ServiceDescription = { cmd: 'serve', cpus: 1, mem: 64, 'run-as-user': 'alice', version: '1' }
const profiles = {
  web: { defaults: { 'health-check-url': '/up' } },
  plain: { defaults: { 'concurrency-level': 5 } },
}
const config = createServicesConfig({ profiles })

t.test('M6 requires 2xx if the page was configured, or a version of the token has it', async t => {
  const find = (core: ServiceDescription, records: readonly StatusPageRecord[] = [], from = config) =>
    findStatusPage({ serviceId: 's2', core: { ...complete, ...core }, config: from, records })
  const without = noteStatusPage(undefined, 's1', false)
  const exists = noteStatusPage(undefined, 's1', true)
  t.equal(find({}), 'untried')
  t.equal(find({ profile: 'plain' }), 'untried')
  t.equal(find({ 'health-check-url': '/status' }, [without]), undefined, 'also when it is the default that was chosen')
  t.equal(find({ profile: 'web' }), undefined)
  t.equal(find({}, [], { ...config, isHealthCheckUrlChosen: true }), undefined)
  t.equal(find({}, [without]), 'missing')
  const release = `sha256:${'0'.repeat(64)}`
  t.equal(find({ release }, [without]), 'untried', 'a release is tried by itself')
  t.equal(find({ release }, [noteStatusPage(without, 's2', false)]), 'missing')
  t.equal(find({}, [exists]), undefined)
  t.equal(find({}, [without, exists]), undefined, 'one of its tokens is enough')
  const effective = computeEffectiveDescription(complete, config)
  for (const status of [200, 204, 299]) t.equal(judgeHealthStatus(status, { effective }), 'passed')
  for (const status of [100, 302, 401, 404, 500]) t.equal(judgeHealthStatus(status, { effective }), 'failed')
})

t.test('M6 a rollback to a version without the status page still passes health checks', async t => {
  const find = (serviceId: string, record: StatusPageRecord) =>
    findStatusPage({ serviceId, core: complete, config, records: [record] })
  const record = noteStatusPage(noteStatusPage(undefined, 'old', false), 'new', true)
  t.equal(find('old', record), 'missing')
  t.equal(find('new', record), undefined)
  t.equal(find('next', record), undefined)
  t.equal(find('old', noteStatusPage(record, 'old', true)), undefined, 'unless it has it by now')
  t.strictSame(noteStatusPage(record, 'old', false), record, 'nothing new is nothing to write')
  let crowded = record
  for (let version = 0; version < 100; version++) crowded = noteStatusPage(crowded, `v${version}`, false)
  t.equal(crowded.without.length, 8)
  t.equal(find('v99', crowded), 'missing')
})

t.test('M7 an application without a status page passes with the statuses of a missing page', async t => {
  const judge = (status: number, statusPage: StatusPage, core: ServiceDescription = {}) =>
    judgeHealthStatus(status, { effective: computeEffectiveDescription({ ...complete, ...core }, config), statusPage })
  for (const status of [300, 302, 308, 399, 401, 403, 404, 405, 501]) {
    t.equal(judge(status, 'untried'), 'unsure', `${status} may be the answer of one that is still starting`)
    t.equal(judge(status, 'missing'), 'passed', `${status} is known to mean that it serves`)
  }
  for (const status of [400, 402, 406, 429, 500, 502, 503, 504]) {
    t.equal(judge(status, 'untried'), 'failed', `${status}`)
    t.equal(judge(status, 'missing'), 'failed', `${status}`)
  }
  t.equal(judge(200, 'missing'), 'passed')
  const refused = { 'health-check-authentication': 'standard' } as const
  t.equal(judge(401, 'missing', refused), 'failed', 'it does not take the credentials that it was given')
  t.equal(judge(403, 'missing', refused), 'passed')
  for (const proto of ['h2', 'h2c'] as const) {
    t.equal(judge(415, 'untried', { 'backend-proto': proto }), 'unsure', 'a gRPC server')
    t.equal(judge(415, 'missing', { 'backend-proto': proto, 'health-check-proto': 'http' }), 'failed')
  }
  t.equal(judge(415, 'missing'), 'failed')
})

t.test('M8 chooses the Host header of health checks', async t => {
  const hostOf = (core: ServiceDescription) =>
    healthCheckHost(computeEffectiveDescription({ ...complete, ...core }, config), 10_007)
  t.equal(hostOf({}), 'localhost:10007')
  t.equal(hostOf({ 'health-check-host': 'shop.example.com' }), 'shop.example.com')
})

t.test("M12 asks gRPC's health service over HTTP/2, unless the token has a check of its own", async t => {
  const asks = (changes: ServiceDescription): boolean => {
    const core = { ...complete, 'backend-proto': 'h2c', ...changes } as const
    return asksGrpcHealth({ core, effective: computeEffectiveDescription(core, config) })
  }
  t.equal(asks({}), true)
  t.equal(asks({ 'backend-proto': 'h2' }), true)
  t.equal(asks({ 'backend-proto': 'http', 'health-check-grpc': true }), false)
  t.equal(asks({ 'health-check-proto': 'http' }), false)
  t.equal(asks({ 'health-check-url': '/status' }), false)
  t.equal(asks({ profile: 'web' }), false)
  t.equal(asks({ 'health-check-grpc': false }), false)
  t.equal(asks({ 'health-check-grpc': true, 'health-check-url': '/up' }), true)
})
