import { createStoreSealer } from '@waiter/auth'
import { createPrng, silentLogger } from '@waiter/base'
import type { TokenRecord } from '@waiter/services'
import { listSeeds } from '@waiter/testkit/simulation'
import t, { type Test } from 'tap'
import { OrderError } from '../src/client/authority.ts'
import type { CertificateRecord } from '../src/decide/records.ts'
import { addAccountOrder } from '../src/decide/schedule.ts'
import { ServedCertificates } from '../src/index.ts'
import { DAY_MS, HOUR_MS, MINUTE_MS, RULES, SECRET, World } from './support/world.ts'

const NAME = 'shop.example.test'

async function open(t: Test, seed = 1): Promise<World> {
  const world = new World(seed)
  t.teardown(() => world.stop())
  await world.writeToken(NAME)
  await world.lead()
  return world
}

async function openRouter<Context>(t: Test, world: World, load: (cert: string) => Context, secret = SECRET) {
  const router = new ServedCertificates({
    rules: RULES,
    store: world.store,
    sealer: createStoreSealer([secret], 'test'),
    load: ({ cert }) => load(cert),
    httpsPort: () => 443,
    clock: world.clock,
    log: silentLogger,
  })
  void router.run()
  t.teardown(() => router.stop())
  await router.ready
  router.setToken(NAME, { owner: 'alice' } as TokenRecord)
  return router
}

for (const [what, name, isRenewal] of [
  ['a first order', NAME, false],
  ['a wildcard', '*.example.test', false],
  ['a renewal', NAME, true],
] as const)
  t.test(`the death of the leader at any point of ${what} costs at most one order`, async t => {
    const extraOrders: number[] = []
    const wrong: unknown[] = []
    for (let point = 1; point < 100; point++) {
      const world = new World(point)
      await world.writeToken('shop', { hosts: [name] })
      await world.lead()
      if (isRenewal) {
        world.advice = { startMs: world.clock.wallMs() + 10_000, endMs: world.clock.wallMs() + 11_000 }
        await world.clock.advance(5_000)
      }
      world.pointsToLive = point
      await world.clock.advance(15_000)
      await world.stop()
      if (world.pointsToLive > 0) break
      await world.lead()
      await world.clock.advance(5_000)
      await world.stop()
      const { certificate, order, problem } = (await world.read(name))!
      const issued = world.orders.filter(({ status }) => status === 'valid').length
      const isStored = certificate?.chain === `chain-${world.orders.length - 1}` && issued === (isRenewal ? 2 : 1)
      if (!isStored || order || problem || world.accountKeys.size !== 1 || world.txtRecords.size > 0)
        wrong.push({ point, order, problem, orders: world.orders })
      extraOrders.push(world.orders.length - issued)
    }
    t.comment(`${extraOrders.length} points; extra orders: ${extraOrders.join('')}`)
    t.strictSame(wrong, [])
    t.ok(extraOrders.length >= 30)
    t.equal(Math.max(...extraOrders), 1)
  })

t.test('the authority hears of a token only once it is not internal', async t => {
  const world = new World(1)
  t.teardown(() => world.stop())
  await world.writeToken(NAME, { internal: true })
  await world.lead()
  await world.writeToken('later.example.test', { internal: true })
  await world.clock.advance(MINUTE_MS)
  t.strictSame(world.orders, [])
  await world.writeToken(NAME)
  await world.clock.advance(MINUTE_MS)
  t.equal(world.orders.length, 1)
})

t.test('a failing name gets at most four validations an hour, whatever restarts and writes there are', async t => {
  for (const seed of listSeeds('certificates', process.env.TEST_LONG === undefined ? 2 : 100)) {
    const world = await open(t, seed)
    const prng = createPrng(seed)
    world.wrongNames.add(NAME)
    for (let round = 0; round < 60; round++) {
      await world.clock.advance(prng.below(10 * MINUTE_MS))
      world.missingRouters = prng.below(5) === 0 ? ['old'] : []
      if (prng.below(2) === 0) await world.lead({ settingsRevision: String(round) })
      else await world.writeToken(NAME, { deleted: prng.below(4) === 0 })
    }
    const times = world.validationsMs
    t.ok(times.length > 4)
    t.strictSame(
      times.filter((atMs, index) => index >= 4 && atMs - times[index - 4]! <= HOUR_MS),
      [],
    )
  }
})

t.test('new and failing names leave a part of the orders of the account to renewals', async t => {
  const [certificate, problem] = [{ notAfterMs: DAY_MS }, { failures: 1 }]
  for (const [record, limit] of [
    [{ certificate }, 300],
    [{ certificate, problem: { failures: 0 } }, 300],
    [{ certificate, problem }, 250],
    [{}, 250],
    [{ problem }, 200],
    [{ certificate: { notAfterMs: 0 }, problem }, 200],
  ] as [CertificateRecord, number][]) {
    const add = (count: number, nowMs: number) => addAccountOrder(Array(count).fill(0), record, nowMs)?.length
    t.strictSame([add(limit - 1, 0), add(limit, 3 * HOUR_MS), add(limit, 3.1 * HOUR_MS)], [limit, undefined, 1])
  }
})

t.test('failing names stay within the limit of the account across restarts, and block no renewal', async t => {
  const world = await open(t)
  world.advice = { startMs: world.clock.wallMs() + 20 * MINUTE_MS, endMs: world.clock.wallMs() + 21 * MINUTE_MS }
  const names = Array.from({ length: 60 }, (_, index) => `wrong-${index}.example.test`)
  for (const name of names) world.wrongNames.add(name)
  for (const name of names) await world.writeToken(name, { owner: 'admin' })
  for (let round = 0; round < 4; round++) {
    await world.lead({ settingsRevision: String(round) })
    await world.clock.advance(5_000)
  }
  t.equal(world.orders.length, 200)
  await world.stop()
  world.clock.setWallClock(22 * MINUTE_MS)
  await world.writeToken('new.example.test')
  await world.lead()
  await world.clock.advance(5_000)
  t.strictSame(
    world.orders
      .slice(200)
      .map(({ name }) => name)
      .sort(),
    ['new.example.test', NAME],
  )
  const problems = await Promise.all(names.map(async name => (await world.read(name))?.problem?.type))
  t.ok(problems.includes('account-limit'))
})

t.test('a changed email reaches the account once, and its refusal delays no order', async t => {
  const world = await open(t)
  for (const email of ['a@example.test', 'a@example.test', 'b@example.test', 'b@example.test', undefined]) {
    await world.lead({ email })
    await world.clock.advance(5_000)
  }
  t.strictSame(world.emails, ['a@example.test', 'b@example.test', undefined])
  world.refuse = call => (call === 'setEmail' ? new OrderError('invalidContact', 'reject', 'no') : undefined)
  await world.writeToken('a.example.test')
  await world.lead({ email: 'c@example.test' })
  await world.clock.advance(5_000)
  t.ok((await world.read('a.example.test'))?.certificate)
  world.refuse = () => undefined
  await world.clock.advance(HOUR_MS)
  t.strictSame([world.emails.slice(3), world.accountKeys.size], [['c@example.test'], 1])
})

t.test('failures back off from a minute to a day, and a write of the token ends the wait', async t => {
  const world = await open(t)
  world.wrongNames.add(NAME)
  await world.clock.advance(4 * DAY_MS)
  const gaps = world.validationsMs.slice(1).map((atMs, index) => atMs - world.validationsMs[index]!)
  t.ok(gaps[0]! >= MINUTE_MS && gaps[0]! < 3 * MINUTE_MS)
  t.ok(gaps.at(-1)! >= DAY_MS / 2 && gaps.at(-1)! < DAY_MS + MINUTE_MS)
  t.match((await world.read(NAME))?.problem, { type: 'unauthorized', detail: 'wrong answer' })
  world.wrongNames.clear()
  await world.writeToken(NAME)
  await world.clock.advance(5_000)
  t.ok((await world.read(NAME))?.certificate)
})

for (const [before, waitMs] of [
  ['wrongNames', 20 * MINUTE_MS],
  ['wrongNames', DAY_MS],
  ['unknownNames', 6 * HOUR_MS],
] as const)
  t.test(`a new address gets a certificate within three minutes, after ${waitMs} ms among the ${before}`, async t => {
    const world = await open(t)
    world[before].add(NAME)
    await world.clock.advance(waitMs)
    await world.lead()
    await world.clock.advance(MINUTE_MS)
    world[before].clear()
    world.findAddresses = () => ['192.0.2.2']
    await world.clock.advance(3 * MINUTE_MS)
    t.ok((await world.read(NAME))?.certificate)
  })

t.test('the back-off begins again at a new address, but goes on if the addresses only rotate', async t => {
  const world = await open(t)
  world.wrongNames.add(NAME)
  let lookUps = 0
  world.findAddresses = () => [`192.0.2.${lookUps++ % 3}`]
  await world.clock.advance(DAY_MS)
  t.ok(world.validationsMs.length < 16)
  world.findAddresses = () => ['192.0.2.9']
  await world.clock.advance(2.5 * MINUTE_MS)
  // The authority has seen the old address once more.
  world.wrongNames.clear()
  await world.clock.advance(5 * MINUTE_MS)
  t.ok((await world.read(NAME))?.certificate)
})

t.test('a name whose address is new at every look-up falls back to the back-off', async t => {
  const world = await open(t)
  world.wrongNames.add(NAME)
  let lookUps = 0
  world.findAddresses = () => [`2001:db8::${lookUps++}`]
  await world.clock.advance(2 * DAY_MS)
  t.ok(world.validationsMs.length < 30)
})

t.test('Retry-After outlasts a new leader and a write of the token', async t => {
  const world = await open(t)
  world.refuse = call =>
    call === 'createOrder' ? new OrderError('rateLimited', 'retry', 'wait', 3 * HOUR_MS) : undefined
  await world.clock.advance(5_000)
  world.refuse = () => undefined
  await world.writeToken(NAME)
  await world.lead()
  await world.clock.advance(3 * HOUR_MS - MINUTE_MS)
  t.equal(world.orders.length, 0)
  await world.clock.advance(2 * MINUTE_MS)
  t.equal(world.orders.length, 1)
})

t.test('Retry-After does not hold for another authority', async t => {
  const world = await open(t)
  world.refuse = call => (call === 'createOrder' ? new OrderError('rateLimited', 'retry', 'wait', DAY_MS) : undefined)
  await world.clock.advance(5_000)
  world.refuse = () => undefined
  await world.lead({ directory: 'https://other.test/', settingsRevision: '2' })
  await world.clock.advance(5_000)
  t.ok((await world.read(NAME))?.certificate)
})

t.test('a deactivated account is replaced by one new account', async t => {
  const world = await open(t)
  await world.clock.advance(5_000)
  world.deactivatedAccounts.add('account-0')
  for (const name of 'abc') await world.writeToken(`${name}.example.test`)
  await world.clock.advance(3 * MINUTE_MS)
  for (const name of 'abc') t.ok((await world.read(`${name}.example.test`))?.certificate)
  t.equal(world.accountKeys.size, 2)
})

t.test('an account stays in use if the authority refuses one request and all registrations', async t => {
  const world = await open(t)
  await world.clock.advance(5_000)
  const refusal = new OrderError('unauthorized', 'check-account', 'refused')
  world.refuse = () => refusal
  await world.writeToken('a.example.test')
  await world.clock.advance(5_000)
  world.refuse = call => (call === 'register' ? refusal : undefined)
  await world.clock.advance(10 * MINUTE_MS)
  t.ok((await world.read('a.example.test'))?.certificate)
})

t.test('an expired order is replaced, and a valid authorization needs no validation', async t => {
  const world = await open(t)
  world.missingRouters = ['old']
  await world.clock.advance(2_000)
  world.refuse = call => (call === 'readOrder' ? new OrderError('malformed', 'reject', 'expired') : undefined)
  await world.clock.advance(10_000)
  world.refuse = () => undefined
  world.authorizedNames.add(NAME)
  await world.clock.advance(3 * MINUTE_MS)
  t.strictSame([(await world.read(NAME))?.certificate?.chain, world.validationsMs], ['chain-1', []])
})

t.test('a DNS command that set no record runs again after a write of the token', async t => {
  const world = await open(t)
  world.isDnsCommandBroken = true
  await world.writeToken('previews', { hosts: ['*.pr.example.test'] })
  await world.clock.advance(MINUTE_MS)
  world.isDnsCommandBroken = false
  await world.clock.advance(MINUTE_MS)
  t.match((await world.read('*.pr.example.test'))?.problem, { type: 'no-txt-record' })
  await world.writeToken('previews', { hosts: ['*.pr.example.test'] })
  await world.clock.advance(5_000)
  t.ok((await world.read('*.pr.example.test'))?.certificate)
})

t.test('a missing DNS record and an outage of the authority cost no attempt', async t => {
  const world = await open(t)
  world.unknownNames.add(NAME)
  await world.clock.advance(MINUTE_MS)
  t.match((await world.read(NAME))?.problem, { type: 'no-address' })
  world.unknownNames.clear()
  world.refuse = () => new OrderError('unreachable', 'wait', 'down')
  await world.clock.advance(MINUTE_MS)
  t.strictSame((await world.read(NAME))?.attempts, [])
  world.refuse = () => undefined
  await world.clock.advance(MINUTE_MS / 2)
  t.ok((await world.read(NAME))?.certificate)
})

t.test('an owner gets a limited number of new names in a week, also if tokens are deleted', async t => {
  const world = new World()
  t.teardown(() => world.stop())
  for (const name of 'abc') await world.writeToken(`${name}.example.test`)
  for (const name of 'def') await world.writeToken(`${name}.example.test`, { owner: 'admin' })
  await world.writeToken('g.example.test', { owner: 'bob' })
  await world.lead({ namesPerOwner: 2 })
  await world.clock.advance(5_000)
  t.strictSame(world.orders.map(({ name }) => name[0]).sort(), [...'abdefg'])
  for (const name of 'abdefg') await world.writeToken(`${name}.example.test`, { deleted: true })
  await world.lead({ namesPerOwner: 2 })
  await world.clock.advance(MINUTE_MS)
  t.match((await world.read('c.example.test'))?.problem, { type: 'owner-limit' })
  t.ok((await world.read('a.example.test'))?.certificate, 'the certificate of a deleted token stays')
  world.clock.setWallClock(7 * DAY_MS)
  await world.clock.advance(HOUR_MS + MINUTE_MS)
  t.ok((await world.read('c.example.test'))?.certificate)
  t.equal(await world.read('a.example.test'), undefined, 'until it has expired')
})

t.test('without advice, a certificate is renewed shortly before two thirds of its lifetime', async t => {
  const world = await open(t)
  await world.clock.advance(3.79 * DAY_MS)
  t.equal(world.orders.length, 1)
  await world.clock.advance(0.22 * DAY_MS)
  t.strictSame(
    world.orders.map(({ replaces }) => replaces),
    [undefined, 'id-0'],
  )
})

t.test('a name that a certificate file covers is ordered only when the file no longer does', async t => {
  const world = await open(t)
  world.keeper?.setFileNames(['*.example.test'])
  await world.clock.advance(5_000)
  t.strictSame([world.orders.length, world.accountKeys.size, await world.read(NAME)], [0, 0, undefined])
  world.keeper?.setFileNames([])
  await world.clock.advance(5_000)
  t.equal(world.orders.length, 1)
})

t.test('a rotated cluster secret costs no order, but a lost one and a new authority do', async t => {
  const world = await open(t)
  const ordersAfter = async (secrets: readonly string[], directory = 'https://authority.test/') => {
    await world.lead({ sealer: createStoreSealer(secrets, 'test'), directory })
    await world.clock.advance(5_000)
    return [world.orders.length, world.accountKeys.size]
  }
  t.strictSame(await ordersAfter([SECRET]), [1, 1])
  t.strictSame(await ordersAfter(['second', SECRET]), [1, 1])
  await world.stop()
  await world.writeToken('other.example.test')
  t.strictSame(await ordersAfter(['second']), [2, 1], 'the keys of the certificate and the account were sealed again')
  t.strictSame(await ordersAfter(['third']), [4, 2])
  t.strictSame(await ordersAfter(['third'], 'https://other.test/'), [6, 3])
  t.notMatch(JSON.stringify(await Array.fromAsync(world.store.list(''))), 'PRIVATE KEY')
})

t.test('a router creates a context at its first use, and reports a renewal that no leader makes', async t => {
  const world = await open(t)
  await world.clock.advance(5_000)
  await world.stop()
  const loaded: string[] = []
  const router = await openRouter(t, world, cert => loaded.push(cert))
  t.strictSame(loaded, [])
  t.strictSame([router.find(NAME), router.find(NAME), router.find('other.example.test')], [1, 1, undefined])
  t.match(router.describeToken(NAME), [{ state: 'valid', url: `https://${NAME}/` }])
  t.strictSame(router.warnings(), [])
  t.match((await openRouter(t, world, String, 'another secret')).describeToken(NAME), [
    { state: /^failing/, error: 'unreadable-key' },
  ])
  await world.clock.advance(5.1 * DAY_MS)
  t.match(router.describeToken(NAME), [{ state: 'renewal-failing', error: 'overdue' }])
  t.strictSame(router.warnings(), ['1 certificate cannot be ordered or renewed; `waiter status --all` says why'])
  await world.clock.advance(DAY_MS)
  t.equal(router.describeToken(NAME)[0]?.state, 'failing')
})

t.test('of a name and its wildcard, a router serves the certificate that the leader keeps up to date', async t => {
  const world = await open(t)
  await world.clock.advance(MINUTE_MS)
  const wildcard = { owner: 'alice', hosts: ['*.example.test'] }
  await world.writeToken('all', wildcard)
  await world.clock.advance(MINUTE_MS)
  await world.stop()
  const router = await openRouter(t, world, String)
  t.equal(router.find(NAME), 'chain-0', 'although the unused wildcard expires later')
  t.equal(router.find('other.example.test'), 'chain-1')
  router.setToken('all', wildcard as unknown as TokenRecord)
  t.equal(router.find(NAME), 'chain-1')
  router.setToken('all', undefined)
  await world.clock.advance(6 * DAY_MS - 1.5 * MINUTE_MS)
  t.equal(router.find(NAME), 'chain-1', 'unless it has expired')
})
