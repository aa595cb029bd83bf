import { computeEffectiveDescription, createServicesConfig, type ServiceDescription } from '@waiter/services'
import t from 'tap'
import { OBJECTS_PER_NAMESPACE_MAX } from '../../src/kubernetes/objects/object-cache.ts'
import { renderOutput, STATUS_OUTPUT_BYTES_MAX } from '../../src/kubernetes/output/render-output.ts'
import { type AccessPolicy, findDenial } from '../../src/kubernetes/spec/access.ts'
import { CurrentPolicy } from '../../src/kubernetes/spec/current-policy.ts'
import { config, ObjectWorld } from './object-world.ts'

const SPEC = { image: 'shop:1' }
const LONG_MS = 25_000

async function openWorld(): Promise<ObjectWorld> {
  const world = new ObjectWorld()
  world.put('shop', SPEC)
  world.lead()
  await world.clock.advance(1_000)
  return world
}

t.test('a token is deleted only if its object is known to be gone', async t => {
  const unseen = (fault: Partial<ObjectWorld>) => (world: ObjectWorld) => {
    Object.assign(world, fault).objects.clear()
    world.lead()
  }
  const seen = (fault: Partial<ObjectWorld>) => (world: ObjectWorld) => Object.assign(world, fault).remove('shop')
  const rows: [string, (world: ObjectWorld) => void, boolean][] = [
    ['deleted', seen({}), false],
    ['deleted while no leader ran', unseen({}), false],
    ["deleted with its namespace and Waiter's rights", seen({ failure: 403 }), false],
    ['the list fails', unseen({ failure: 500 }), true],
    ['the right is lost', unseen({ failure: 403 }), true],
    ['the definition is missing', unseen({ definition: 'missing' }), true],
    ['the definition is being deleted', seen({ definition: 'terminating' }), true],
    ['the namespace is no longer listed', world => [world.list([]), world.remove('shop')], true],
  ]
  for (const [title, act, isKept] of rows) {
    using world = await openWorld()
    t.equal(world.reasonOf('shop'), 'Idle')
    act(world)
    await world.clock.advance(LONG_MS)
    t.equal(world.tokens.has('shop.team'), isKept, title)
  }
})

t.test('the tokens of a deleted namespace go, even if no leader saw its objects go', async t => {
  const rows: [string, () => Promise<boolean>, boolean][] = [
    ['the namespace is gone', async () => true, false],
    ['it has only lost its label', async () => false, true],
    ['Kubernetes does not say', () => Promise.reject(new Error('no answer')), true],
  ]
  for (const [title, isNamespaceGone, isKept] of rows) {
    using world = await openWorld()
    Object.assign(world, { failure: 403, isNamespaceGone }).lead()
    await world.clock.advance(LONG_MS)
    world.list([])
    await world.clock.advance(LONG_MS)
    t.equal(world.tokens.has('shop.team'), isKept, title)
  }
})

t.test("the status warns while the short name leads to another owner's token", async t => {
  using world = new ObjectWorld()
  const message = () => world.objects.get('shop')?.status?.conditions?.[0]?.message
  world.shortNameHolder = 'shop'
  world.put('shop', SPEC)
  world.lead()
  await world.clock.advance(1_000)
  t.equal(world.reasonOf('shop'), 'Idle')
  t.match(message(), 'Call it as shop.team: http://shop/ leads to the token shop of another owner.')
  world.shortNameHolder = undefined
  await world.clock.advance(LONG_MS)
  t.equal(message(), 'The next request starts it.')
})

t.test('a leader whose watch lags neither undoes nor deletes what a newer one has written', async t => {
  using world = await openWorld()
  world.isWatchStalled = true
  world.put('shop', { image: 'shop:2' })
  world.put('new', SPEC)
  const written = world.tokens.get('shop.team')!
  world.tokens.set('shop.team', { ...written, image: 'shop:2' })
  world.tokens.set('new.team', { ...written, 'kubernetes-object': world.objects.get('new')!.metadata.uid })
  const seen = new Set<string>()
  // This makes the leader look at both tokens in every round.
  world.instances = 1
  for (let round = 0; round < 10; round++) {
    await world.clock.advance(500)
    seen.add([...world.tokens].map(([token, { image }]) => `${token}=${image}`).join())
  }
  t.strictSame([...seen], ['shop.team=shop:2,new.team=shop:1'])
})

t.test('an idle object causes one write, and one that scales all the time few', async t => {
  using world = await openWorld()
  world.lead()
  await world.clock.advance(LONG_MS)
  t.equal(world.statusWrites, 1)
  for (world.instances = 1; world.instances <= 30; world.instances++) await world.clock.advance(1_000)
  await world.clock.advance(11_000)
  t.strictSame([world.statusWrites, world.objects.get('shop')?.status?.instances], [5, 31])
})

t.test("an object's URL is its first host name, or else its DNS name", async t => {
  using world = await openWorld()
  world.put('public', { ...SPEC, hosts: ['shop.example/api'], 'https-redirect': true })
  await world.clock.advance(1_000)
  const urls = [...world.objects.values()].map(({ status }) => status?.url)
  t.strictSame(urls, ['http://shop.team.svc.cluster.local/', 'https://shop.example/api'])
})

t.test('an object that was written beside a node of 0.6.0 keeps its token until its next spec', async t => {
  using world = await openWorld()
  world.members = [{ nodeId: 'node-2', release: '0.6.0' }]
  world.put('new', SPEC)
  await world.clock.advance(1_000)
  const written = world.tokens.get('new.team')
  world.members = []
  await world.clock.advance(LONG_MS)
  t.strictSame(
    [world.reasonOf('new'), world.tokens.get('new.team'), written?.['own-paths']],
    ['Idle', written, undefined],
  )
  world.put('new', { ...SPEC, mem: 64 })
  await world.clock.advance(1_000)
  t.equal(world.tokens.get('new.team')?.['own-paths'], true)
})

t.test('objects above the limit wait for room, and push out none that has a token', async t => {
  using world = await openWorld()
  const shop = world.objects.get('shop')!
  world.objects.clear()
  for (let index = 0; index < OBJECTS_PER_NAMESPACE_MAX; index++) world.put(`no.${index}`, {})
  world.put('late', SPEC)
  world.objects.set('shop', shop)
  world.lead()
  await world.clock.advance(3_000)
  t.strictSame([...world.tokens.keys()], ['shop.team'])
  for (const name of ['no.0', 'no.1']) world.remove(name)
  await world.clock.advance(3_000)
  t.equal(world.reasonOf('late'), 'Idle')
})

t.test("objects are not read from Waiter's own namespace, the default one, or that of DNS names", async t => {
  const objectNamespaces = ['team', 'waiter', 'services', 'names']
  const configured = { namespace: 'services', access: [], objectNamespaces, servicesConfig: config }
  const policy = new CurrentPolicy(configured, undefined, new AbortController().signal, 'waiter')
  t.strictSame([policy.get().objectNamespaces, policy.refusedNamespaces], [['team'], objectNamespaces.slice(1)])
})

t.test("only an object's service may use what its namespace has", async t => {
  const user = 'namespace team'
  const env = { WAITER_CONFIG_TOKEN: 'shop.team', WAITER_PRIVATE_OWNER: user }
  const own: ServiceDescription = {
    ...SPEC,
    env,
    namespace: 'team',
    'run-as-user': user,
    secrets: [{ name: 'db' }],
    'config-maps': [{ name: 'settings' }],
    'service-account': 'shop',
    'pod-template': {
      metadata: { labels: { app: 'shop' }, annotations: { 'prometheus.io/scrape': 'true' } },
      spec: { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] },
    },
  }
  const everybody = [{ users: ['*'], namespaces: ['*'], secrets: ['*'] }]
  const tolerations = [{ key: 'gpu' }]
  const rows: [string, ServiceDescription, Partial<AccessPolicy>, RegExp][] = [
    ['its own', {}, {}, /^allowed$/],
    ['a toleration', { tolerations }, {}, /may not use tolerations\/gpu.*Helm chart's value access/],
    [
      'with a rule',
      { tolerations },
      { access: [{ users: [user], namespaces: ['team'], tolerations: ['gpu'] }] },
      /^allowed$/,
    ],
    [
      "the Secret of a user's token",
      { secrets: [{ name: `waiter-secrets-${'0'.repeat(32)}` }] },
      {},
      /holds the secrets/,
    ],
    ['another namespace', { namespace: 'other' }, { access: everybody }, /^Only objects/],
    ['the default namespace', { namespace: 'services' }, { access: everybody }, /^Only objects/],
    ['a namespace that is no longer listed', {}, { objectNamespaces: [] }, /^Only objects/],
    ['only the name of its user', { env: { WAITER_CONFIG_TOKEN: 'shop.team' } }, {}, /^Only objects/],
    ["a user's private service", { env: { ...env, WAITER_PRIVATE_OWNER: 'alice' } }, {}, /^Only objects/],
    ['a user', { 'run-as-user': 'team' }, {}, /^User team may not use namespace team/],
  ]
  for (const [title, changes, policy, expected] of rows) {
    const effective = computeEffectiveDescription({ ...own, ...changes }, createServicesConfig())
    const usual = { namespace: 'services', access: [], objectNamespaces: ['team', 'other'] }
    t.match(findDenial(effective, { ...usual, ...policy }) ?? 'allowed', expected, title)
  }
})

t.test('a version that did not start is retried once its kept pod is healthy', async t => {
  using world = await openWorld()
  world.isWithdrawnAtStart = true
  world.lead()
  await world.clock.advance(LONG_MS)
  t.equal(world.retries, 0)
  world.instances = 1
  await world.clock.advance(LONG_MS)
  t.strictSame([world.retries, world.reasonOf('shop')], [1, 'Serving'])
})

t.test('a new generation and a failure leave an Event, but scaling and a new leader do not', async t => {
  using world = await openWorld()
  const steps = [
    () => Object.assign(world, { instances: 2 }),
    () => world.lead(),
    () => world.put('shop', { ...SPEC, cpus: -1 }),
    () => world.put('shop', SPEC),
  ]
  for (const step of steps) {
    step()
    await world.clock.advance(LONG_MS)
  }
  t.strictSame(world.events, ['Normal Idle', 'Warning InvalidSpec', 'Normal Serving'])
})

t.test('the status has the output of ended pods only while an annotation asks for it', async t => {
  using world = await openWorld()
  const after = async (act: () => unknown): Promise<string | undefined> => {
    act()
    await world.clock.advance(LONG_MS)
    return world.objects.get('shop')?.status?.output
  }
  const show = (value: string) => () => world.annotate('shop', { 'waiter/show-output': value })
  t.equal(await after(() => Object.assign(world, { output: 'first' })), undefined)
  t.equal(await after(show('true')), 'first')
  t.equal(await after(show('false')), undefined)
  t.equal(await after(show('true')), 'first')
  t.equal(await after(() => Object.assign(world, { output: 'second' })), 'second')
  t.equal(await after(() => Object.assign(world, { output: '' }).lead()), 'second', 'a new leader keeps it')
  const { statusWrites } = world
  await after(() => Object.assign(world, { output: 'third', dropsOutput: true }))
  await after(() => undefined)
  t.equal(world.statusWrites, statusWrites + 1, 'an outdated definition causes no further writes')
})

t.test('the output in a status has the last lines of the newest pods, within its limit', async t => {
  const render = (...logs: Buffer[]): string => {
    const sources = logs.map((_, at) => ({ serviceId: 's', instanceId: `s.pod-${at}`, startedAtMs: 0, endedAtMs: at }))
    const find = ({ instanceId }: { instanceId: string }) => ({ bytes: logs[Number(instanceId.at(-1))]!, dropped: 0 })
    return renderOutput({ list: () => sources, find }, ['s'])
  }
  t.equal(render(), '')
  t.equal(
    render(Buffer.from('one\n'), Buffer.from('two')),
    '==> pod-0, ended 1970-01-01T00:00:00.000Z <==\none\n==> pod-1, ended 1970-01-01T00:00:00.001Z <==\ntwo\n',
  )
  const text = render(Buffer.alloc(60_000, 0xff), Buffer.from('short\n'), Buffer.from('a whole line\n'.repeat(5_000)))
  t.match(text, /^==> pod-1.*\nshort\n==> pod-2.*\n(a whole line\n)+$/)
  t.ok(Buffer.byteLength(render(Buffer.alloc(60_000, 0xff))) <= STATUS_OUTPUT_BYTES_MAX)
})
