import type { ServiceDescription, StatusPage } from '@waiter/services'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { HealthJudge } from '../src/health/health-judge.ts'
import type { ProbeResult } from '../src/health/health-probe.ts'
import type { InstanceState } from '../src/scheduler.ts'

const host = '127.0.0.1'
const REFUSED: ProbeResult = { kind: 'refused' }
const TIMEOUT: ProbeResult = { kind: 'timeout', host }
const answer = (status: number): ProbeResult => ({ kind: 'response', host, status })

interface Checked {
  readonly at: number
  readonly tookSecs?: number
  readonly result: ProbeResult
  readonly isBusy?: boolean
}

/** Observes checks, given in seconds after the start. @returns the state after each of them; `given up` at the end */
function judgeAll(
  checks: readonly Checked[],
  { changes = {}, statusPage, known = 'starting' }: JudgeSetup = {},
): readonly string[] {
  const rules = { ...createExampleDefinition('s', 'true', changes), ...(statusPage && { statusPage }) }
  const judge = new HealthJudge(0, known)
  return checks.map(({ at, result, tookSecs = 0, isBusy = false }) => {
    judge.observe({ result, isBusy, beganAtMs: at * 1000, endedAtMs: (at + tookSecs) * 1000 }, rules)
    return judge.isGivenUp ? 'given up' : judge.state
  })
}

interface JudgeSetup {
  readonly changes?: ServiceDescription
  readonly statusPage?: StatusPage
  readonly known?: InstanceState
}

t.test('one failed check takes an instance out of service, one passed check brings it back', async t => {
  for (const failure of [answer(503), answer(404), REFUSED, TIMEOUT])
    t.strictSame(
      judgeAll([
        { at: 1, result: answer(200) },
        { at: 11, result: failure },
        { at: 12, result: answer(200) },
      ]),
      ['healthy', 'unhealthy', 'healthy'],
      JSON.stringify(failure),
    )
})

t.test(
  'so many failed checks in a row, counted past the grace period and at the interval, and it is given up',
  async t => {
    const changes = { 'grace-period-secs': 30, 'health-check-max-consecutive-failures': 3 }
    const failAt = (...seconds: readonly number[]): Checked[] => seconds.map(at => ({ at, result: answer(500) }))
    const passAt = (at: number): Checked => ({ at, result: answer(200) })
    t.strictSame(
      judgeAll([passAt(1), ...failAt(10, 20, 29, 31, 41, 50, 51)], { changes }).slice(-4),
      ['unhealthy', 'unhealthy', 'unhealthy', 'given up'],
      'checks within the grace period do not count, nor do those between two intervals',
    )
    t.strictSame(
      judgeAll([passAt(1), ...failAt(40, 50), passAt(55), ...failAt(60, 70, 80)], { changes }).slice(-3),
      ['unhealthy', 'unhealthy', 'given up'],
      'a passed one begins a new row',
    )
    t.strictSame(
      judgeAll([passAt(1), ...failAt(100)], { changes: { ...changes, 'health-check-max-consecutive-failures': 1 } }),
      ['healthy', 'given up'],
    )
    t.strictSame(
      judgeAll([passAt(1), ...failAt(100, 1_000, 10_000, 100_000)], {
        changes: { ...changes, 'grace-period-secs': 0 },
      }),
      ['healthy', 'unhealthy', 'unhealthy', 'unhealthy', 'unhealthy'],
      'a grace period of 0 never gives up',
    )
  },
)

t.test('a service that needs as long as its grace period comes up', async t => {
  const changes = { 'grace-period-secs': 15 }
  const refusals = [15, 15.3, 15.6, 16, 16.4, 16.8].map(at => ({ at, result: REFUSED }))
  t.strictSame(judgeAll([...refusals, { at: 17, result: answer(200) }], { changes }).at(-1), 'healthy')
  const tooLate = [15, 16, 17, 18, 19].map(at => ({ at, result: REFUSED }))
  t.strictSame(judgeAll(tooLate, { changes }), ['starting', 'starting', 'starting', 'starting', 'given up'])
  t.strictSame(
    judgeAll([{ at: 15, result: TIMEOUT, tookSecs: 5 }], { changes }),
    ['given up'],
    'a long wait in vain counts as several checks',
  )
  const once = { ...changes, 'health-check-max-consecutive-failures': 1 }
  t.strictSame(
    judgeAll(
      [
        { at: 14.9, result: REFUSED },
        { at: 15.1, result: answer(200) },
      ],
      { changes: once },
    ),
    ['starting', 'healthy'],
    'at least one check comes after the grace period',
  )
})

t.test('an application without a status page', async t => {
  const notFound = (at: number): Checked => ({ at, result: answer(404) })
  const steady = [notFound(0.1), notFound(0.6), notFound(1.2), notFound(11)]
  t.strictSame(judgeAll(steady, { statusPage: 'untried' }), ['starting', 'starting', 'healthy', 'healthy'])
  t.strictSame(judgeAll(steady, { statusPage: 'missing' }), ['healthy', 'healthy', 'healthy', 'healthy'])
  t.strictSame(judgeAll(steady), ['starting', 'starting', 'starting', 'starting'], 'only 2xx will do')
  t.strictSame(
    judgeAll([notFound(0.1), { at: 0.9, result: answer(503) }, notFound(1.2), notFound(2)], { statusPage: 'untried' }),
    ['starting', 'starting', 'starting', 'starting'],
    'another answer in between begins the second anew',
  )
  t.strictSame(
    judgeAll([notFound(0.1), { at: 0.9, result: answer(302) }, { at: 2, result: answer(302) }], {
      statusPage: 'untried',
    }),
    ['starting', 'starting', 'healthy'],
  )
  t.strictSame(
    judgeAll([...steady, { at: 21, result: answer(500) }, notFound(22)], { statusPage: 'untried' }).slice(-2),
    ['unhealthy', 'healthy'],
    'it is back at once',
  )
  t.strictSame(
    judgeAll([{ at: 1, result: answer(200) }, notFound(11)], { statusPage: 'untried' }),
    ['healthy', 'unhealthy'],
    'one that has answered 2xx has the page',
  )
  t.strictSame(
    judgeAll([notFound(11)], { statusPage: 'untried', known: 'healthy' }),
    ['healthy'],
    'adopted while it served',
  )
})

t.test('a timeout or 429 of a busy instance is ignored, but a refused connection or an error counts', async t => {
  const changes = { 'grace-period-secs': 1, 'health-check-max-consecutive-failures': 2 }
  const busy = (at: number, result: ProbeResult): Checked => ({ at, result, isBusy: true })
  const up = { at: 1, result: answer(200) }
  t.strictSame(judgeAll([up, busy(11, TIMEOUT), busy(21, answer(429)), busy(31, TIMEOUT)], { changes }), [
    'healthy',
    'healthy',
    'healthy',
    'healthy',
  ])
  t.strictSame(judgeAll([up, busy(11, REFUSED), busy(21, answer(500))], { changes }), [
    'healthy',
    'unhealthy',
    'given up',
  ])
  t.strictSame(
    judgeAll([up, { at: 11, result: TIMEOUT }, busy(21, TIMEOUT), { at: 31, result: TIMEOUT }], { changes }),
    ['healthy', 'unhealthy', 'unhealthy', 'given up'],
    'nor does it bring an instance back',
  )
})
