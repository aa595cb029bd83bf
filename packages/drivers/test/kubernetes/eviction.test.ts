import { createServicesConfig, type ServiceDescription } from '@waiter/services'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { readApiError } from '../../src/kubernetes/api/api-error.ts'
import {
  addEvictionHooks,
  chooseStopGraceSecs,
  type EvictablePod,
  type EvictionOptions,
  readWaitHook,
  spreadOverNodes,
  type WaitHook,
} from '../../src/kubernetes/spec/eviction.ts'
import { ReplicaSets, type ReplicaSetsOptions } from '../../src/kubernetes/write/replica-sets.ts'

const OWN_HOOK = { name: 'app', lifecycle: { preStop: { sleep: { seconds: 5 } } } }
const WITH_OWN_HOOK = { 'pod-template': { spec: { containers: [OWN_HOOK] } } }
const asks = (secs: number) => ({ 'termination-grace-period-secs': secs })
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

t.test('a longer grace period gives requests more time only with the loop', async t => {
  const cases: [cmd: string, graceSecs: number, hook: WaitHook][] = [
    ['serve', 5, { kind: 'loop', secs: 30 }],
    ['serve', 120, { kind: 'loop', secs: 120 }],
    ['', 120, { kind: 'sleep', secs: 30 }],
  ]
  for (const [cmd, graceSecs, hook] of cases) {
    const given: EvictablePod = { containers: [{ name: 'app' }], terminationGracePeriodSeconds: graceSecs }
    const pod = addEvictionHooks(given, { effective: effectiveOf(asks(graceSecs), cmd), port: 80 }, {})
    t.strictSame([readWaitHook(pod.containers[0]), pod.terminationGracePeriodSeconds], [hook, hook.secs + graceSecs])
  }
})

t.test("Waiter's own stops cut a hook short unless the service asks for time after SIGTERM", async t => {
  const [loop, sleep] = [
    { kind: 'loop', secs: 30 },
    { kind: 'sleep', secs: 30 },
  ] as const
  const cases: [ServiceDescription, WaitHook | null, graceMs: number | undefined, expected: number][] = [
    [asks(60), null, undefined, 60],
    [{}, loop, undefined, 3],
    [asks(20), loop, 20_000, 50],
    [asks(20), loop, 0, 1],
    [{}, sleep, 3_000, 1],
    [asks(2), sleep, undefined, 1],
    [asks(3), sleep, 3_000, 33],
    [asks(60), sleep, undefined, 90],
    [asks(60), sleep, 0, 1],
    [WITH_OWN_HOOK, { kind: 'sleep', secs: 5 }, undefined, 3],
  ]
  for (const [changes, hook, graceMs, expected] of cases)
    t.equal(chooseStopGraceSecs(effectiveOf(changes), hook, graceMs), expected)
})

t.test('a cluster that refuses sleep hooks gets pods without them, and is asked only once', async t => {
  const message = 'spec.template.spec.containers[0].lifecycle.preStop: Required value: must specify a handler type'
  const sent: boolean[] = []
  const create = async (_: string, set: object): Promise<void> => {
    sent.push(JSON.stringify(set).includes('"sleep"'))
    if (sent.at(-1)) throw readApiError('POST', 422, JSON.stringify({ reason: 'Invalid', message }), undefined)
  }
  const policy = { namespace: 'n', access: [], objectNamespaces: [], servicesConfig: createServicesConfig() }
  const sets = new ReplicaSets({
    api: { create },
    claims: { ensure: async () => undefined },
    cache: { creating: new Set(), changeSet: () => undefined },
    watch: { assertWatched: () => undefined, expectEvent: () => undefined },
    specOptions: () => ({ ...policy, clusterName: 'w', servicePrefix: '', environmentFor: () => ({}) }),
  } as unknown as ReplicaSetsOptions)
  for (const id of ['a', 'b']) await sets.create(createExampleDefinition(id, '', { image: 'web' }), 1, { term: 1 })
  t.strictSame(sent, [true, false, false])
})

t.test('pods prefer different nodes unless the template places them', async t => {
  const spread = (fields: Partial<EvictablePod>) =>
    Object.keys(spreadOverNodes({ containers: [], terminationGracePeriodSeconds: 3, ...fields }, {}).affinity ?? {})
  t.strictSame(spread({}), ['podAntiAffinity'])
  t.strictSame(spread({ affinity: { nodeAffinity: {} } }), ['nodeAffinity', 'podAntiAffinity'])
  t.strictSame(spread({ affinity: { podAffinity: {} } }), ['podAffinity'])
  t.strictSame(spread({ topologySpreadConstraints: [] }), [])
})
