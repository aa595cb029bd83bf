import { findCronProblems, planSchedule } from '@waiter/applications/schedule'
import {
  type CallRecord,
  createServicesConfig,
  findTokenKeyProblems,
  keyOfEntry,
  type ScheduleEntry,
  type ScheduleRecord,
  validateTokenBody,
} from '@waiter/services'
import t from 'tap'
import { timesOf } from '../src/schedule/cron-times.ts'

const at = (time: string): number => Date.parse(`${time}Z`)
const short = (atMs: number | undefined) => (atMs === undefined ? undefined : new Date(atMs).toISOString().slice(5, 16))
const HOURLY = { cron: '0 * * * *', call: '/job' }

/** Plans one entry again and again, as leaders do. */
class Run {
  record: ScheduleRecord | undefined
  readonly #entry: ScheduleEntry

  constructor(entry: ScheduleEntry, since: string) {
    this.#entry = entry
    this.plan(at(since))
  }

  get state(): ScheduleRecord[string] {
    return this.record![keyOfEntry(this.#entry)]!
  }

  plan(nowMs: number, changes: object = {}) {
    const plan = planSchedule({ schedule: [this.#entry], 'last-update-time': 0, ...changes }, this.record, nowMs)
    this.record = JSON.parse(JSON.stringify(plan.record))
    return plan
  }

  /** Returns the time of the call that is made now, if any, and stores its outcome as a router does. */
  call(nowMs: number, outcome: Partial<CallRecord> = { state: 'answered' }): string | undefined {
    const [call] = this.plan(nowMs).pending
    if (call !== undefined)
      this.record = { [call.key]: { ...this.state, last: { due: call.due, ...outcome } as CallRecord } }
    return short(call?.due)
  }
}

t.test('daylight saving time repeats and omits no call at a fixed time', async t => {
  for (const [cron, since, expected] of [
    ['30 2 * * *', '2027-03-27T00:00', ['03-27T01:30', '03-28T01:00', '03-29T00:30']],
    ['30 2 * * *', '2027-10-30T00:00', ['10-30T00:30', '10-31T00:30', '11-01T01:30']],
    ['30 * * * *', '2027-03-28T00:00', ['03-28T00:30', '03-28T01:30', '03-28T02:30']],
    ['30 * * * *', '2027-10-31T00:00', ['10-31T00:30', '10-31T01:30', '10-31T02:30']],
    ['30 2,14 * * *', '2027-03-28T00:00', ['03-28T01:00', '03-28T12:30', '03-29T00:30']],
    ['30 2,14 * * *', '2027-10-31T00:00', ['10-31T00:30', '10-31T13:30', '11-01T01:30']],
  ] as const) {
    const run = new Run({ cron, 'time-zone': 'Europe/Berlin', call: '/job' }, since)
    t.strictSame(
      expected.map(() => run.call(run.state.next!)),
      expected,
      `${cron} from ${since}`,
    )
  }
})

t.test('after an outage or a step forward, the latest call is made up if it is less than an hour late', async t => {
  const hourly = new Run(HOURLY, '2027-01-01T00:30')
  t.equal(hourly.call(at('2027-01-01T05:40')), '01-01T05:00')
  t.equal(short(hourly.state.skipped?.due), '01-01T01:00')
  t.equal(hourly.call(at('2027-01-01T05:41')), undefined)
  const nightly = new Run({ cron: '0 3 * * *', call: '/job' }, '2027-01-01T00:30')
  t.equal(nightly.call(at('2027-01-01T04:01')), undefined)
  t.strictSame([short(nightly.state.skipped?.due), short(nightly.state.next)], ['01-01T03:00', '01-02T03:00'])
})

t.test('a step back repeats no call, unless it is a correction of more than three hours', async t => {
  const run = new Run(HOURLY, '2027-01-01T09:30')
  const times = ['10:00', '08:00', '09:00', '10:00', '11:00', '05:30', '06:00']
  t.strictSame(
    times.map(time => run.call(at(`2027-01-01T${time}`))),
    ['01-01T10:00', undefined, undefined, undefined, '01-01T11:00', undefined, '01-01T06:00'],
  )
})

t.test('the times that a wrong clock has passed over are called when they come, and none twice', async t => {
  const run = new Run(HOURLY, '2027-01-01T09:30')
  t.equal(run.call(at('2027-01-01T12:10')), '01-01T12:00')
  t.equal(short(run.state.skipped?.due), '01-01T10:00')
  t.strictSame(
    ['09:31', '10:00', '09:50', '10:01', '11:00', '12:00', '13:00'].map(time => run.call(at(`2027-01-01T${time}`))),
    [undefined, '01-01T10:00', undefined, undefined, '01-01T11:00', undefined, '01-01T13:00'],
  )
  t.equal(run.state.skipped, undefined)
})

t.test('a plan names a skipped call once', async t => {
  const run = new Run(HOURLY, '2027-01-01T09:30')
  t.match(run.plan(at('2027-01-01T11:10')).skips, [{ due: at('2027-01-01T10:00'), reason: /in time/ }])
  t.strictSame(run.plan(at('2027-01-01T11:11')).skips, [])
})

t.test('a call that no router has begun stays pending until it is too late', async t => {
  const run = new Run({ cron: '0 3 * * *', call: '/job' }, '2027-01-01T00:30')
  const pending = ['03:00', '02:59', '03:59', '04:01'].map(time => run.plan(at(`2027-01-01T${time}`)).pending.length)
  t.strictSame(pending, [1, 1, 1, 0])
  t.equal(short(run.state.skipped?.due), '01-01T03:00')
})

t.test('calls of an entry do not overlap, and a lost router blocks them only until its deadline', async t => {
  const run = new Run({ cron: '* * * * *', call: '/job' }, '2027-01-01T00:00:30')
  run.call(at('2027-01-01T00:01'), { state: 'running', deadline: at('2027-01-01T00:02:30') })
  t.equal(run.call(at('2027-01-01T00:02')), undefined)
  t.match(run.state.skipped?.reason, /still running/)
  t.equal(run.call(at('2027-01-01T00:02:30')), undefined)
  t.equal(run.state.last?.state, 'unknown')
  t.equal(run.call(at('2027-01-01T00:03')), '01-01T00:03')
})

t.test('a call during maintenance, or before its entry was written, is not made up', async t => {
  const run = new Run(HOURLY, '2027-01-01T00:30')
  t.strictSame(run.plan(at('2027-01-01T01:00'), { maintenance: { message: 'Soon' } }).pending, [])
  t.equal(run.call(at('2027-01-01T01:01')), undefined)
  t.match(run.state.skipped?.reason, /maintenance/)
  run.record = undefined
  t.strictSame(run.plan(at('2027-01-01T02:00:02'), { 'last-update-time': at('2027-01-01T02:00:01') }).pending, [])
})

t.test('a window is open for its duration, and the largest open one counts', async t => {
  const schedule = [
    { cron: '0 8 * * MON-FRI', 'time-zone': 'America/New_York', instances: 2, 'duration-mins': 600 },
    { cron: '0 14 * * *', instances: 5, 'duration-mins': 60 },
  ]
  for (const [time, instances, changesAt] of [
    ['01-01T12:59', 0, '01-01T13:00'],
    ['01-01T13:00', 2, '01-01T14:00'],
    ['01-01T14:30', 5, '01-01T15:00'],
    ['01-01T22:59', 2, '01-01T23:00'],
    ['01-01T23:00', 0, '01-02T14:00'],
    ['01-02T13:30', 0, '01-02T14:00'],
  ] as const) {
    const plan = planSchedule({ schedule, 'last-update-time': 0 }, undefined, at(`2027-${time}`))
    t.strictSame([plan.instances, short(plan.changesAtMs)], [instances, changesAt], time)
  }
})

t.test('a window that opens again before it ends lasts from its latest time', async t => {
  const run = new Run({ cron: '* 8-17 * * *', instances: 1, 'duration-mins': 600 }, '2027-01-01T20:00')
  t.equal(short(run.state.until), '01-02T03:59')
})

t.test('a bad entry is refused with its place', async t => {
  const window = { cron: '@daily', instances: 1, 'duration-mins': 5 }
  for (const [schedule, expected] of [
    [Array(11).fill(HOURLY), 'schedule must have at most 10 entries'],
    [[{ call: '/job' }], 'schedule[0] must have cron'],
    [[{ ...HOURLY, cron: '* * * * * *' }], 'schedule[0].cron must be five fields'],
    [[{ ...HOURLY, cron: '2027-01-01T00:00:00' }], 'schedule[0].cron must be five fields'],
    [[{ ...HOURLY, call: 'http://127.0.0.1/' }], 'schedule[0].call must be'],
    [[{ ...HOURLY, call: '//host/' }], 'schedule[0].call must be'],
    [[{ ...HOURLY, call: '/a\r\nb' }], 'schedule[0].call must be'],
    [[{ ...HOURLY, instances: 1 }], 'schedule[0] must have either call, or instances'],
    [[{ cron: '@daily', instances: 1 }], 'schedule[0] must have duration-mins'],
    [[{ ...window, method: 'GET' }], 'schedule[0] has instances, so it cannot have method'],
    [[HOURLY, { ...HOURLY, 'timeout-secs': 5 }], 'schedule[1] repeats an earlier entry'],
  ] as const)
    t.match(findTokenKeyProblems({ schedule }), [{ message: expected }], expected)
  for (const [changes, expected] of [
    [{ cron: '0 25 * * *' }, 'schedule[1].cron: "0 25 * * *" is invalid: Invalid value for hour: 25.'],
    [{ cron: '@reboot' }, 'schedule[1].cron: "@reboot" is invalid'],
    [{ cron: '0 0 30 2 *' }, 'names a day that never comes'],
    [{ 'time-zone': 'Berlin' }, 'schedule[1].time-zone: Berlin is unknown'],
  ] as const)
    t.match(findCronProblems([window, { ...HOURLY, ...changes }], at('2027-01-01T00:00')), [expected], expected)
  t.match(validateTokenBody({ cmd: 'serve', schedule: [HOURLY] }, createServicesConfig()), {
    error: { message: /with schedule must specify a concrete run-as-user.*\n.*all required parameters/ },
  })
})

t.test('a step may follow a single value', async t => {
  for (const [cron, next] of [
    ['5/15 * * * *', '2027-01-01T00:35'],
    ['0 0 1 feb/3 *', '2027-02-01T00:00'],
    ['0-40/20 */2 * * *', '2027-01-01T00:40'],
  ] as const) {
    t.equal(timesOf({ ...HOURLY, cron })(at('2027-01-01T00:21')), at(next), cron)
  }
})

t.test("a window keeps no more instances than the operator's limit on min-instances", async t => {
  const config = { ...createServicesConfig(), constraints: { 'min-instances': { max: 2 } } }
  const service = { cmd: 'serve', cpus: 0.1, mem: 64, version: '1', 'run-as-user': 'alice' }
  const validate = (instances: number) =>
    validateTokenBody({ ...service, schedule: [{ cron: '@daily', instances, 'duration-mins': 5 }] }, config)
  t.equal(validate(2).ok, true)
  t.match(validate(3), { error: { message: 'schedule[0].instances is 3, but this cluster allows at most 2' } })
})
