import type { ServiceDescription } from '@waiter/services'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import {
  addEvictionHooks,
  chooseStopGraceSecs,
  type EvictablePod,
  type EvictionOptions,
  spreadOverNodes,
} from '../../src/kubernetes/spec/eviction.ts'

const OWN_HOOK = { name: 'app', lifecycle: { preStop: { sleep: { seconds: 5 } } } }
const WITH_OWN_HOOK = { 'pod-template': { spec: { containers: [OWN_HOOK] } } }
const effectiveOf = (changes: ServiceDescription, cmd = '') => createExampleDefinition('s', cmd, changes).effective

t.test('the hooks of a pod depend on what is known about its images', async t => {
  const [app, sidecar] = [{ name: 'app' }, { name: 'proxy' }]
  const hooked = { name: 'proxy', lifecycle: { preStop: { httpGet: {} } } }
  const old = { lacksSleepHooks: true }
  const cases: [string, string, EvictablePod['containers'], EvictionOptions, string, number][] = [
    ['a shell', 'serve', [app], {}, 'exec', 33],
    ['only an image', '', [app], {}, 'sleep', 33],
    ['a sidecar', 'serve', [app, sidecar], {}, 'sleep sleep', 33],
    ['a sidecar with a hook', '', [app, hooked], { evictionWaitSecs: 60 }, 'sleep httpGet', 63],
    ['turned off', 'serve', [app], { evictionWaitSecs: 0 }, 'none', 3],
    ['an old cluster and a shell', 'serve', [app, sidecar], old, 'exec none', 33],
    ['an old cluster and only an image', '', [app], old, 'none', 3],
  ]
  for (const [title, cmd, containers, options, kinds, graceSecs] of cases) {
    const service = { effective: effectiveOf({}, cmd), port: 80 }
    const pod = addEvictionHooks({ containers, terminationGracePeriodSeconds: 3 }, service, options)
    const found = pod.containers.map(({ lifecycle }) => Object.keys(lifecycle?.['preStop'] ?? { none: 0 })[0])
    t.strictSame([found.join(' '), pod.terminationGracePeriodSeconds], [kinds, graceSecs], title)
  }
  const own = { containers: [OWN_HOOK, sidecar], terminationGracePeriodSeconds: 3 }
  t.equal(addEvictionHooks(own, { effective: effectiveOf(WITH_OWN_HOOK), port: 80 }, {}), own, 'a hook of the user')
})

t.test("Waiter's own stops skip a sleep hook unless the service asks for time after SIGTERM", async t => {
  const asks = (secs: number) => ({ 'termination-grace-period-secs': secs })
  const cases: [ServiceDescription, sleepSecs: number, graceMs: number | undefined, expected: number][] = [
    [{}, 0, undefined, 3],
    [asks(60), 0, 60_000, 60],
    [asks(60), 0, 0, 1],
    [{}, 30, 3_000, 1],
    [asks(2), 30, undefined, 1],
    [asks(3), 30, 3_000, 33],
    [asks(60), 30, undefined, 90],
    [asks(60), 30, 0, 1],
    [WITH_OWN_HOOK, 5, undefined, 3],
  ]
  for (const [changes, sleepSecs, graceMs, expected] of cases)
    t.equal(chooseStopGraceSecs(effectiveOf(changes), sleepSecs, graceMs), expected)
})

t.test('pods prefer different nodes unless the template places them', async t => {
  const spread = (fields: Partial<EvictablePod>) =>
    Object.keys(spreadOverNodes({ containers: [], terminationGracePeriodSeconds: 3, ...fields }, {}).affinity ?? {})
  t.strictSame(spread({}), ['podAntiAffinity'])
  t.strictSame(spread({ affinity: { nodeAffinity: {} } }), ['nodeAffinity', 'podAntiAffinity'])
  t.strictSame(spread({ affinity: { podAffinity: {} } }), ['podAffinity'])
  t.strictSame(spread({ topologySpreadConstraints: [] }), [])
})
