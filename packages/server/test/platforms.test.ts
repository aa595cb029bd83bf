import t from 'tap'
import { loadSettings } from '../src/config/load-settings.ts'
import { listPlatforms } from '../src/config/platforms.ts'

function load(keys: Record<string, string>) {
  const variables = Object.entries(keys).map(([key, value]) => [`WAITER_SCHEDULER_CONFIG__${key}`, value])
  return listPlatforms(loadSettings(undefined, Object.fromEntries(variables)))
}

t.test('a single platform is named after its kind', async t => {
  t.match(load({}), [['process', { kind: 'process' }]])
  t.match(load({ KIND: 'kubernetes' }), [['kubernetes', { kind: 'kubernetes' }]])
})

t.test('two platforms can have the same kind', async t => {
  const PLATFORMS = '{ b: { kind: kubernetes, kubernetes: { context: east } }, a: { kind: kubernetes } }'
  t.match(load({ PLATFORMS }), [
    ['b', { kubernetes: { context: 'east' } }],
    ['a', { kind: 'kubernetes' }],
  ])
})

t.test('mistakes name their key', async t => {
  const PLATFORMS = '{ local: { kind: process } }'
  t.throws(() => load({ PLATFORMS, DEFAULT_PLATFORM: 'east' }), /default-platform: no platform .* one of: local/)
  t.throws(() => load({ PLATFORMS, KIND: 'kubernetes' }), /kind: cannot be combined with platforms/)
  t.throws(() => load({ PLATFORMS: '{ a: { kind: process }, b: { kind: process } }' }), /b: has the same settings as a/)
  t.throws(() => load({ PLATFORMS: '{ east: { kubernetes: {} } }' }), /platforms\.east\.kind/)
  t.throws(() => load({ PLATFORMS: '{ a/b: { kind: process } }' }), /platforms\.a\/b/)
})

t.test("DNS names need the routers' Service and a namespace", async t => {
  const loadKubernetes = (keys: string) => () => load({ KIND: 'kubernetes', KUBERNETES: `{ ${keys} }` })
  t.throws(loadKubernetes('dns-names: true'), /dns-names: needs router-service and namespace/)
  t.throws(loadKubernetes('router-service: waiter.waiter'), /router-service: a full name such as/)
  const keys = 'dns-names: true, namespace: apps, router-service: "w.w.svc.cluster.local:8080"'
  t.throws(loadKubernetes(keys), /dns-names: needs dns-namespace/)
  for (const namespace of ['apps', 'w'])
    t.throws(loadKubernetes(`${keys}, dns-namespace: ${namespace}`), /needs a dns-namespace without pods/, namespace)
  t.doesNotThrow(loadKubernetes(`${keys}, dns-namespace: names`))
  const one = (context: string) =>
    `{ kind: kubernetes, kubernetes: { context: ${context}, router-service: w.w.svc.local } }`
  t.throws(
    () => load({ PLATFORMS: `{ a: ${one('a')}, b: ${one('b')} }` }),
    /b.kubernetes.router-service: the platform a has/,
  )
})
