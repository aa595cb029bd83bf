import { STORE_PREFIXES } from '@waiter/services'
import t from 'tap'
import { cpus } from '../support/scaling-world.ts'
import { beginWithToken, type TokenWorld } from '../support/token-world.ts'

const SECOND = 1_000
const MINUTE = 60_000
const KEPT = { 'min-instances': 1, 'idle-timeout-mins': 0 }
const ALWAYS = { 'always-on': true }
const WINDOW = { schedule: [{ cron: '* * * * *', instances: 1, 'duration-mins': 20 }] }
const MAINTENANCE = { maintenance: { message: 'Back soon' } }

async function kill(w: TokenWorld, serviceId: string = w.resolve().serviceId, takesMs = SECOND): Promise<void> {
  const killed = w.leader.delete(serviceId)
  await w.pass(takesMs, SECOND)
  await killed
}

/** Holds back the listings and new watches of a prefix, until the result is called. */
function delayReads({ store }: TokenWorld, slowPrefix: string): () => void {
  const { list, watch } = store
  const resumed = Promise.withResolvers<void>()
  store.list = async function* (prefix) {
    const entries = await Array.fromAsync(list(prefix))
    if (prefix === slowPrefix) await resumed.promise
    yield* entries
  }
  store.watch = async function* (prefix, ...rest) {
    if (prefix === slowPrefix) await resumed.promise
    yield* watch(prefix, ...rest)
  }
  return resumed.resolve
}

t.test('a write starts nothing without always-on, but a running service survives updates and reboots', async t => {
  const w = await beginWithToken(t)
  await w.write('1', KEPT)
  await w.reboot()
  t.strictSame(w.versions(), [])
  await w.visit()
  await w.reboot()
  t.strictSame(w.versions(), ['1'], 'after a reboot')
  await w.write('2', KEPT)
  t.strictSame(w.versions(), ['1', '2'], 'after an update')
  await w.reboot()
  t.strictSame(w.versions(), ['2'], 'after a reboot during the update')
  await w.reboot(() => w.write('3', KEPT))
  t.strictSame(w.versions(), ['3'], 'after a write that no leader has seen')
  for (let count = 0; count < 40; count++) await w.write('3', { ...KEPT, editor: `user${count}` })
  await w.changeLeader()
  await w.pass(60 * MINUTE, 10 * MINUTE)
  t.strictSame(w.versions(), ['3'], 'after more writes than the history keeps')
  await w.write('4')
  t.strictSame(w.versions(), ['3'], 'a version that may stop does not start')
})

t.test('a service that may stop does not start after a reboot', async t => {
  const w = await beginWithToken(t)
  await w.write('1', { 'min-instances': 1 })
  await w.visit()
  await w.reboot()
  t.strictSame(w.versions(), [])
})

t.test('always-on starts the service and keeps it, until the key is removed', async t => {
  const w = await beginWithToken(t)
  await w.write('1', ALWAYS)
  t.strictSame(w.versions(), ['1'])
  await w.visit(w.resolve('alice', { version: 'mine' }))
  await w.changeLeader()
  await w.pass(24 * 60 * MINUTE, 30 * MINUTE)
  t.strictSame(w.versions(), ['1'], 'a service that headers derive from the token stops as usual')
  t.equal(w.scheduler.count('create'), 2, 'the service ran all the time')
  await w.write('1')
  await w.pass(60 * MINUTE, 10 * MINUTE)
  t.strictSame(w.versions(), [])
})

for (const [name, keys, afterWrite] of [
  ['idle-timeout-mins 0', KEPT, []],
  ['always-on', ALWAYS, ['2']],
] as const) {
  t.test(`a killed service with ${name} stays stopped across a reboot`, async t => {
    const w = await beginWithToken(t)
    await w.write('1', keys)
    await w.visit()
    await kill(w)
    await w.reboot()
    t.strictSame(w.versions(), [])
    await w.visit()
    await w.reboot()
    t.strictSame(w.versions(), ['1'], 'a request ends the kill')
    await kill(w)
    await w.write('2', keys)
    t.strictSame(w.versions(), afterWrite, 'a write ends it only with always-on')
  })

  t.test(`maintenance pauses a service with ${name}, and a deletion ends it`, async t => {
    const w = await beginWithToken(t)
    await w.write('1', keys)
    await w.visit()
    await w.write('2', { ...keys, ...MAINTENANCE })
    t.strictSame(w.versions(), ['1'], 'maintenance alone neither stops nor starts a service')
    await w.reboot()
    t.strictSame(w.versions(), [])
    await w.write('2', keys)
    t.strictSame(w.versions(), ['2'])
    await w.reboot(() => w.write('2', { ...keys, deleted: true }))
    t.strictSame(w.versions(), [])
    await w.write('2', KEPT)
    await w.reboot()
    t.strictSame(w.versions(), [], 'a new token of the same name inherits nothing')
  })

  t.test(`a bad update of a service with ${name} falls back, even if a reboot has ended the good version`, async t => {
    const w = await beginWithToken(t)
    await w.write('1', keys)
    await w.visit()
    w.scheduler.isHealthyAtOnce = false
    await w.write('2', keys)
    await w.reboot()
    t.strictSame(w.versions(), ['2'])
    for (let count = 0; count < 3; count++)
      w.scheduler.setState(w.scheduler.running(w.resolve().serviceId)[0]?.instanceId ?? '', 'failed')
    w.scheduler.isHealthyAtOnce = true
    await w.pass(SECOND, SECOND)
    t.ok(w.versions().includes('1'))
    await w.reboot()
    t.strictSame(w.versions(), ['1'], 'the withdrawn version does not start again')
  })
}

t.test('killing only the new version does not let the old one start it again', async t => {
  const w = await beginWithToken(t)
  await w.write('1', KEPT)
  await w.visit()
  await w.write('2', KEPT)
  await kill(w)
  await w.changeLeader()
  await w.pass(2 * MINUTE, 10 * SECOND)
  t.notOk(w.versions().includes('2'))
})

t.test('an update keeps parameters, and runs a new command only as a user who has written it', async t => {
  const w = await beginWithToken(t)
  const keys = { ...KEPT, 'run-as-user': '*', 'allowed-params': ['SHARD'] }
  const ids = () => [...w.scheduler.services.keys()].sort()
  const resolveBoth = () => [w.resolve('alice', { 'param-shard': '7' }), w.resolve('bob')] as const
  await w.write('1', keys)
  const before = resolveBoth()
  for (const descriptor of before) await w.visit(descriptor)
  await w.reboot()
  t.strictSame(ids(), before.map(({ serviceId }) => serviceId).sort())
  await w.write('2', keys)
  t.strictSame(ids(), [...before, resolveBoth()[0]].map(({ serviceId }) => serviceId).sort())
})

t.test('an always-on service is not given up while its instances fail', async t => {
  const w = await beginWithToken(t)
  w.scheduler.startFailure = {}
  await w.write('1', ALWAYS)
  await w.pass(60 * MINUTE, 10 * MINUTE)
  t.equal(w.scheduler.count('delete'), 0)
})

t.test('an always-on service that is too large for the cluster is not deleted for being idle', async t => {
  const w = await beginWithToken(t, { capacity: { capacity: cpus(1), quotas: new Map() } })
  await w.write('1', { ...ALWAYS, cpus: 4 })
  await w.pass(40 * MINUTE, 5 * MINUTE)
  t.equal(w.view(w.resolve().serviceId)?.summary.status, 'Failing')
  t.equal(w.scheduler.count('delete'), 0)
})

t.test('a kill holds if a new leader is still listing the older record of the service', async t => {
  const w = await beginWithToken(t)
  await w.write('1', ALWAYS)
  const resume = delayReads(w, STORE_PREFIXES.services)
  await w.changeLeader()
  const { serviceId, reference } = w.resolve()
  w.leader.reference([{ serviceId, sourceTokens: [...reference] }])
  await kill(w, serviceId, 10 * SECOND)
  resume()
  await w.pass(MINUTE)
  t.strictSame(w.versions(), [])
})

for (const [kind, keys] of Object.entries({ 'always-on': ALWAYS, 'a window': WINDOW }))
  for (const slow of ['services', 'tokens'] as const)
    t.test(`with ${kind}, a kill holds if it comes before a new leader has read the ${slow}`, async t => {
      const w = await beginWithToken(t)
      await import('@waiter/applications/schedule')
      await w.write('1', keys)
      await w.pass(2 * MINUTE)
      t.strictSame(w.versions(), ['1'])
      const resume = delayReads(w, STORE_PREFIXES[slow])
      await w.changeLeader()
      const killed = w.leader.delete(w.resolve().serviceId)
      await w.pass(SECOND, SECOND)
      resume()
      await w.pass(10 * SECOND)
      t.strictSame([await killed, w.versions()], [true, []])
      await w.reboot()
      t.strictSame(w.versions(), [], 'a later leader knows of the kill')
    })

t.test('a kill stops the service even if a new leader cannot read the tokens', async t => {
  const w = await beginWithToken(t)
  await w.write('1', ALWAYS)
  const resume = delayReads(w, STORE_PREFIXES.tokens)
  await w.changeLeader()
  await kill(w, w.resolve().serviceId, 10 * SECOND)
  t.strictSame(w.versions(), [])
  resume()
})
