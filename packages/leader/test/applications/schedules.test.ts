import { STORE_PREFIXES } from '@waiter/services'
import t, { type Test } from 'tap'
import { beginWithToken, TokenWorld } from '../support/token-world.ts'
// The leader's own `import()` then needs no real time.
import '@waiter/applications/schedule'

const SECOND = 1_000
const MINUTE = 60_000
const HOUR = 3_600_000
const WINDOW = { schedule: [{ cron: '0 * * * *', instances: 2, 'duration-mins': 20 }] }
const CALLS = { schedule: [{ cron: '0 * * * *', call: '/job' }] }
const MAINTENANCE = { maintenance: { message: 'Back soon' } }

/** Lets time pass until the next hour has reached this minute. */
async function passUntil(w: TokenWorld, minute: number): Promise<void> {
  await w.pass(HOUR - ((w.clock.wallMs() - minute * MINUTE) % HOUR), 5 * MINUTE)
}

async function beginBefore(t: Test, keys: object): Promise<TokenWorld> {
  const w = await beginWithToken(t)
  await passUntil(w, 55)
  await w.write('1', keys)
  await w.pass(SECOND)
  return w
}

t.test('a window keeps instances across versions, leaders and reboots, and then lets the service sleep', async t => {
  const w = await beginBefore(t, WINDOW)
  t.strictSame(w.versions(), [])
  await passUntil(w, 1)
  t.strictSame(w.versions(), ['1', '1'])
  t.match(
    JSON.stringify(w.leader.status.explain([w.resolve().serviceId])),
    'A window of its schedule is open: start 1.',
  )
  const [details] = w.leader.status.explain([w.resolve().serviceId])
  t.match(details?.status.reason, '. A window of its schedule is open and keeps 2 instances.')
  await w.changeLeader()
  await passUntil(w, 3)
  t.strictSame([w.versions(), w.scheduler.count('kill')], [['1', '1'], 0], 'after a change of leader')
  await w.reboot()
  t.strictSame(w.versions(), ['1', '1'], 'after a reboot')
  await w.write('2', WINDOW)
  await passUntil(w, 19)
  t.equal(w.versions().filter(version => version === '2').length, 2, 'after an update')
  await passUntil(w, 55)
  t.strictSame(w.versions(), [])
  await passUntil(w, 1)
  t.strictSame(w.versions(), ['2', '2'], 'in the next window')
})

t.test('a killed service stays stopped until the next window, and maintenance opens none', async t => {
  const w = await beginBefore(t, WINDOW)
  await passUntil(w, 1)
  const killed = w.leader.delete(w.resolve().serviceId)
  await w.pass(SECOND, SECOND)
  await killed
  await passUntil(w, 10)
  t.strictSame(w.versions(), [])
  await passUntil(w, 1)
  t.strictSame(w.versions(), ['1', '1'])
  await w.write('1', { ...WINDOW, ...MAINTENANCE })
  await passUntil(w, 55)
  await passUntil(w, 1)
  t.strictSame(w.versions(), [])
})

t.test('a call is ordered only after its record is stored, and a deleted token has neither', async t => {
  const w = await beginBefore(t, CALLS)
  const orders: unknown[] = []
  const { session } = w.front
  session!.ask = ({ topic, argumentJson }) => void (topic === 'scheduled-call' && orders.push(JSON.parse(argumentJson)))
  const { compareAndSet } = w.store
  w.store.compareAndSet = () => Promise.reject(new Error('the term has ended'))
  await passUntil(w, 0)
  await w.pass(3 * SECOND)
  t.strictSame(orders, [])
  w.store.compareAndSet = compareAndSet
  await w.pass(3 * SECOND)
  t.match(orders, [{ token: 'shop', due: w.clock.wallMs() - 6 * SECOND }])
  t.match((await w.store.get(`${STORE_PREFIXES.schedules}shop`))?.value, '"state":"pending"')
  await w.write('1', { ...CALLS, deleted: true })
  await w.pass(10 * SECOND)
  orders.length = 0
  await passUntil(w, 59)
  await passUntil(w, 1)
  t.strictSame([orders, await w.store.get(`${STORE_PREFIXES.schedules}shop`)], [[], undefined])
})

t.test('a window takes its instance from standby, and returns it there', async t => {
  const w = new TokenWorld()
  const { machine } = w.scheduler
  machine.program = {
    startsAs: () => 'starting',
    started: instance => machine.become(instance, 'healthy', { startedAtMs: instance.startedAtMs - SECOND }),
  }
  await w.start({ standbyMemMb: 200 })
  t.teardown(() => w.stop())
  w.front = w.router('r')
  await w.write('1', { schedule: [{ ...WINDOW.schedule[0], instances: 1 }] })
  const seen: boolean[][] = []
  await passUntil(w, 1)
  for (const minute of [55, 1, 55]) {
    await passUntil(w, minute)
    seen.push(w.scheduler.running(w.resolve().serviceId).map(({ standby }) => standby !== undefined))
  }
  t.strictSame(seen, [[true], [false], [true]])
})
