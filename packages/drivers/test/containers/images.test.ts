import type { ServiceDefinition } from '@waiter/services'
import { parseImageReference } from '@waiter/services/images'
import t from 'tap'
import { contentKeyOf, isListedLocal, planRestore } from '../../src/containers/images/image-names.ts'
import { PULLS_MAX } from '../../src/containers/images/image-puller.ts'
import { explainPull } from '../../src/containers/images/pull-errors.ts'
import { listUsedImages } from '../../src/containers/images/token-images.ts'
import { createWorld, define, digestOf, idOf } from './images-world.ts'

const SHOP = 'r.test/shop:latest'
const v1 = define('v1', SHOP)

t.test('hosts that find different digests at the same time run the first', async t => {
  const w = createWorld(t)
  const [a, b] = [w.addHost('a'), w.addHost('b')]
  const gate = Promise.withResolvers<void>()
  w.registry.gate = gate.promise
  w.push(SHOP, 'one')
  const first = a.start(v1)
  await w.clock.settle()
  w.push(SHOP, 'two')
  const second = b.start(v1)
  await w.clock.settle()
  gate.resolve()
  t.strictSame([(await first).image, (await second).image], [idOf('one'), idOf('one')])
  t.equal((await a.start(define('v2', SHOP))).image, idOf('two'), 'a new version gets the moved tag')
})

t.test('an image is pulled once when the token is written, and a start then makes no call', async t => {
  const w = createWorld(t)
  const a = w.addHost('a')
  w.push(SHOP, 'one')
  await a.write('shop', v1)
  w.store.isDown = true
  const before = [a.engine.calls.length, w.store.calls]
  t.equal((await a.start(v1)).image, idOf('one'))
  t.strictSame([a.engine.calls.length, w.store.calls], before)
  t.equal((await w.addHost('a', {}, a.engine).start(v1)).image, idOf('one'), 'a restart needs no registry either')
  t.strictSame(w.registry.pulls, [SHOP])
  await t.rejects(a.start(define('v2', SHOP)), { code: 'WTR_START_FAILED', message: /no leader/ })
})

t.test('a failed start looks the tag up again, until an instance has been healthy', async t => {
  const w = createWorld(t)
  const a = w.addHost('a')
  w.push(SHOP, 'broken')
  await (await a.start(v1)).become('failed')
  w.push(SHOP, 'repaired')
  const repaired = await a.start(v1)
  t.equal(repaired.image, idOf('repaired'))
  await repaired.become('healthy')
  w.push(SHOP, 'later')
  await repaired.become('failed')
  t.equal((await a.start(v1)).image, idOf('repaired'))
  t.equal((await w.addHost('b').start(v1)).image, idOf('repaired'))
})

t.test('progress and failures are reported, and a failed pull is not repeated at once', async t => {
  const w = createWorld(t)
  const a = w.addHost('a')
  await a.write('shop', v1)
  await t.rejects(a.start(v1), { details: { problem: { code: 'image-pull-failed' } } })
  t.equal(w.registry.pulls.length, 1)
  await w.clock.advance(1_000)
  t.match(a.reported(), [{ token: 'shop', failed: true, text: /^The registry does not have/ }])
  const gate = Promise.withResolvers<void>()
  w.registry.gate = gate.promise
  w.push(SHOP, 'one')
  await w.clock.advance(11_000)
  t.strictSame(a.reported(), [{ token: 'shop', failed: false, text: `Pulling ${SHOP}: 1 KiB of 4 KiB.` }])
  gate.resolve()
  await w.clock.settle()
  await w.clock.advance(1_000)
  t.strictSame(a.reported(), [])
})

t.test('pulls are limited in number, time, size and disk use', async t => {
  const w = createWorld(t)
  const a = w.addHost('a')
  w.registry.gate = new Promise(() => undefined)
  const begin = (owner: string) =>
    [1, 2, 3].map(number => {
      const image = `r.test/${owner}${number}:1`
      w.push(image, image)
      return a.start(define(image, image, owner)).catch((error: Error) => error.message)
    })
  const [first] = begin('alice')
  await w.clock.settle()
  t.equal(w.registry.pulls.length, 2)
  for (const owner of ['bob', 'carol']) void begin(owner)
  await w.clock.settle()
  t.equal(w.registry.pulls.length, PULLS_MAX + 1, 'the third owner gets a share, although the others came first')
  await w.clock.advance(60_000)
  t.match(await first, 'took longer than 60 s')
  w.push(SHOP, 'one')
  await t.rejects(w.addHost('b', { imageBytesMax: 2_048 }).start(v1), /larger than 2 KiB/)
  const measureDisk = async () => ({ bsize: 1, blocks: 1e12, bavail: 10 })
  await t.rejects(w.addHost('c', { measureDisk }).start(v1), /has no room/)
})

t.test('only a registry gives a user an image', async t => {
  const w = createWorld(t)
  const a = w.addHost('a', { localImages: ['localhost/tool'] })
  w.logins.set('alice', { username: 'alice', password: 'secret' })
  w.push(SHOP, 'private')
  await a.start(v1)
  const [ownTag = ''] = a.engine.names.keys()
  a.engine.names.set('localhost/tool:1', idOf('tool')).set('localhost/other:1', idOf('other'))
  w.registry.tags.clear()
  w.registry.digests.clear()
  w.push('bob.test/copy:1', 'private')
  w.push('bob.test/copy:2', 'other')
  const cases = [
    [SHOP, /does not have/],
    [`r.test/shop@${digestOf('private')}`, /does not have/],
    [idOf('private'), /is not the name/],
    [idOf('private').slice(7, 19), /does not have/],
    [ownTag, /does not name an image in a registry/],
    ['localhost/other:1', /local-images/],
    ['containers-storage:1/other', /does not name an image in a registry/],
    ['bob.test/copy:1', /is identical to/],
    ['bob.test/copy:2', /is identical to/],
  ] as const
  for (const [image, message] of cases) await t.rejects(a.start(define(image, image, 'bob')), message, image)
  t.equal((await a.start(define('tool', 'localhost/tool:1', 'bob'))).image, idOf('tool'))
})

t.test("neither a slow registry nor the name of an interrupted pull gives a user another's image", async t => {
  const w = createWorld(t)
  const a = w.addHost('a')
  const copy = define('copy', 'bob.test/copy:1', 'bob')
  const gate = Promise.withResolvers<void>()
  w.logins.set('alice', { username: 'alice', password: 'secret' })
  w.push(SHOP, 'private')
  w.push('bob.test/copy:1', 'private')
  w.registry.gate = gate.promise
  const slow = a.start(copy)
  await w.clock.settle()
  w.registry.gate = Promise.resolve()
  await a.start(v1)
  gate.resolve()
  await t.rejects(slow, /is identical to/)
  a.engine.names.set('bob.test/copy:1', idOf('private'))
  await t.rejects(a.start(define('again', 'bob.test/copy:1', 'bob')), /is identical to/)
  w.push('docker.io/library/shop:1', 'private')
  const official = await a.start(define('official', 'shop:1', 'bob'))
  t.equal(official.image, idOf('private'), 'a private copy does not block an official image')
})

t.test('builds and deployments find local images as tokens do, and only by their complete names', async t => {
  const w = createWorld(t)
  const a = w.addHost('a', { localImages: ['*'] })
  const pull = (reference: string) => a.images.pull({ owner: 'bob', reference, signal: new AbortController().signal })
  // The second name stands for the start of an id.
  a.engine.names.set('docker.io/library/tool:1', idOf('tool')).set('ab12', idOf('private'))
  t.strictSame(await pull('tool:1'), { id: idOf('tool'), pinned: 'tool:1' })
  await t.rejects(pull('ab12'), /does not have the image/)
  t.strictSame(w.registry.pulls, [])
})

t.test('an image goes when no version has used it for a while, and the names of others stay', async t => {
  const w = createWorld(t)
  const a = w.addHost('a')
  const present = () => [...new Set(a.engine.names.values())].sort()
  a.engine.names.set(SHOP, idOf('operator'))
  w.push(SHOP, 'one')
  await a.write('shop', v1)
  w.push(SHOP, 'two')
  await a.write('shop', define('v2', SHOP), v1)
  await w.clock.advance(300_000)
  t.strictSame(present(), ['operator', 'one', 'two'].map(idOf).sort())
  await a.write('shop')
  w.store.isDown = true
  await w.clock.advance(300_000)
  t.equal(present().length, 3, 'nothing is removed without a leader')
  w.store.isDown = false
  await w.clock.advance(50_000)
  t.strictSame([...a.engine.names], [[SHOP, idOf('operator')]])
})

t.test(
  'freeing space removes unused images early, but none of a version, none just used, and none without a leader',
  async t => {
    const w = createWorld(t)
    const host = w.addHost('a', { unusedMs: 86_400_000 })
    const pull = (name: string): ServiceDefinition => {
      w.push(`r.test/${name}:1`, name)
      return define(name, `r.test/${name}:1`)
    }
    const [previous, latest, unused, fresh] = [pull('previous'), pull('latest'), pull('unused'), pull('fresh')]
    const listLeft = () =>
      ['previous', 'latest', 'unused', 'fresh'].filter(name => [...host.engine.names.values()].includes(idOf(name)))
    await host.write('shop', previous)
    await host.write('shop', latest, previous)
    await host.start(unused)
    await w.clock.advance(61_000)
    await host.start(fresh)
    w.store.isDown = true
    await host.images.free()
    t.equal(listLeft().length, 4)
    w.store.isDown = false
    await host.images.free()
    t.strictSame(listLeft(), ['previous', 'latest', 'fresh'])
  },
)

t.test('the images of running services and of variants count as used', async t => {
  const use = (serviceId: string, image = SHOP) => ({ serviceId, pinId: serviceId, owner: 'alice', image })
  const pins = new Map(['v1', 'variant', 'running'].map(id => [id, `${SHOP}@${digestOf(id)}`]))
  const keys = (...all: string[]) => all.map(one => contentKeyOf({ repository: 'r.test/shop', digest: digestOf(one) }))
  const list = (hasVariants: boolean, running = [use('running'), use('x', `r.test/shop@${digestOf('named')}`)]) => [
    ...listUsedImages([{ latest: undefined, versions: [use('v1')], hasVariants }], running, pins),
  ]
  t.strictSame(list(false), keys('running', 'named', 'v1'))
  t.strictSame(list(true, []), keys('v1', 'variant', 'running'))
})

t.test('local-images lists names and their starts', async t => {
  const cases = [
    ['shop:dev', 'shop', true],
    ['shop2', 'shop', false],
    ['team/a/b', 'team/*', true],
    ['team.example/a', 'team*', false],
    ['localhost/tools/a:1', 'localhost/*', true],
    ['localhost/waiter-1/pulled:x', 'localhost/*', false],
  ] as const
  for (const [image, entry, isListed] of cases)
    t.equal(isListedLocal(parseImageReference(image)!, [entry]), isListed, `${image} and ${entry}`)
})

t.test('each cause of a failed pull has its own message, without the password', async t => {
  const login = { username: 'a', password: 'hunter2' }
  const cases = [
    ['manifest for r.test/denied:1 not found: manifest unknown', undefined, /^The registry does not have/],
    ['no basic auth credentials', undefined, /needs a login.*waiter registry login r\.test USERNAME/],
    ['unauthorized: hunter2\n\u001b[31m', login, /^r\.test refused the login of bob .*\(unauthorized: … \[31m\)/],
    ['dial tcp: lookup r.test: no such host', login, /cannot reach the registry/],
    ['error parsing HTTP 404 response body: invalid character: "inner"', undefined, /404 response body\)/],
    ['reading manifest 1: StatusCode: 400, inner', undefined, /StatusCode: 400\)/],
    ['toomanyrequests', undefined, /Too many images/],
  ] as const
  for (const [reason, used, message] of cases)
    t.match(explainPull({ image: 'r.test/denied:1', registry: 'r.test', owner: 'bob', login: used }, reason), {
      message,
    })
})

t.test('a pull leaves the names that the operator had, and no other', async t => {
  const exact = `r.test/shop@${digestOf('one')}`
  const cases = [
    ['a new image', SHOP, 'docker', {}, true],
    ["the operator's tag", SHOP, 'docker', { RepoTags: [SHOP] }, false],
    ['a further tag', SHOP, 'docker', { RepoTags: ['r.test/shop:1'], RepoDigests: [exact] }, true],
    ['a tag beside a digest', SHOP, 'docker', { RepoDigests: [exact] }, false],
    ["the operator's digest in Docker", exact, 'docker', { RepoDigests: [exact] }, false],
    ['a further name in Podman', exact, 'podman', { RepoTags: [SHOP], RepoDigests: [exact] }, true],
  ] as const
  for (const [story, image, kind, before, removesName] of cases)
    t.has(planRestore(parseImageReference(image)!, { id: 'a', kind }, [{ Id: 'a', ...before }]), { removesName }, story)
})
