/** The pure parts of `npm run chaos -- fleet`: its plans, its judge, and its changes to the HAProxy example. */
import { readFileSync } from 'node:fs'
import t from 'tap'
import { adaptExample } from '../../benchmarks/fleet/balancer.ts'
import type { Call, Episode, Harm, History, Note } from '../../benchmarks/fleet/history.ts'
import { judge } from '../../benchmarks/fleet/judge.ts'
import { drawPlan } from '../../benchmarks/fleet/plan.ts'

const PLANS = Array.from({ length: 300 }, (_, seed) => drawPlan(seed))

t.test('a seed always draws the same plan, and seeds differ', async t => {
  t.strictSame(drawPlan(7), PLANS[7])
  t.equal(new Set(PLANS.map(plan => JSON.stringify(plan))).size, PLANS.length)
})

t.test('each plan reaches ten routers and ends with two, and its faults leave a majority and a router', async t => {
  const isSound = (plan: (typeof PLANS)[number]): boolean => {
    const sizes = [2]
    for (const step of plan) {
      if (step.kind === 'resize') sizes.push(step.routers)
      if (step.kind !== 'fault') continue
      const atControl = step.hits.filter(({ kind }) => /leader|follower/.test(kind))
      const atRouters = step.hits.filter(({ kind }) => /router|cut off/.test(kind))
      if (atControl.length > 1 || atRouters.length >= (sizes.at(-1) as number)) return false
    }
    return sizes.includes(10) && sizes.at(-1) === 2 && plan.filter(({ kind }) => kind === 'fault').length >= 2
  }
  t.strictSame(
    PLANS.filter(plan => !isSound(plan)),
    [],
  )
})

t.test('the plans draw each kind of step, and each hit at a router beside each hit at a control node', async t => {
  const steps = PLANS.flat()
  t.strictSame(new Set(steps.map(({ kind }) => kind)), new Set(['fault', 'resize', 'restart hosts', 'restart routers']))
  const faults = steps.flatMap(step => (step.kind === 'fault' ? [step.hits.map(({ kind }): string => kind)] : []))
  for (const control of ['kill leader', 'freeze leader', 'cut off leader', 'cut off follower'])
    for (const router of ['kill router', 'freeze router', 'cut off router'])
      t.ok(
        faults.some(kinds => kinds.includes(control) && kinds.includes(router)),
        `${control}, ${router}`,
      )
})

t.test('the HAProxy example gets ten servers and lines that observe, and loses only TLS', async t => {
  const example = readFileSync('deploy/load-balancers/haproxy.cfg', 'utf8')
  const adapted = adaptExample(example, () => '10.0.0.1').split('\n')
  const lost = example.split('\n').filter(line => !adapted.includes(line))
  t.strictSame(new Set(lost.map(line => line.trim().split(' ')[0])), new Set(['bind', 'server']))
  t.equal(adapted.filter(line => line.startsWith('  server ')).length, 20)
})

/** Both services work for 50 ms. */
const [SINGLE, SLOW] = ['single-slot', 'slow-start']
const call = (fromMs: number, delayMs: number, more: Partial<Call> = {}): Call => ({
  ...{ id: 1, service: SLOW, method: 'GET', router: 'east', failure: undefined },
  ...{ fromMs, toMs: fromMs + 50 + delayMs, ...more },
})
/** The fault lasts from second 10 to 20, and its episode until 25. */
const SPAN = { fromMs: 10_000, toMs: 20_000 }
const fault = (more: Partial<Episode> = {}): Episode => ({
  ...{ title: 'fault', isFault: true, fromMs: 10_000, toMs: 25_000, harms: [], cuts: [], ...more },
})
const atWest = (kind: Harm['kind'], hadSingleSlot = false) =>
  fault({ harms: [{ router: 'west', kind, hadSingleSlot, ...SPAN }] })
const CUT = fault({ cuts: [{ address: 'far', ...SPAN }] })
const listening = (address: string, atMs = 0, pid = 1): Note => ({
  kind: 'listening',
  service: SLOW,
  address,
  atMs,
  pid,
})
const visit = (address: string, atMs: number): Note => ({
  ...listening(address, atMs),
  kind: 'request',
  id: 1,
  inFlight: [],
})
const together = (westSinceMs: number, atMs: number): Note => ({
  ...{ kind: 'request', service: SINGLE, address: 'near', pid: 1, id: 2, atMs },
  inFlight: [
    { id: 1, router: 'west', sinceMs: westSinceMs },
    { id: 2, router: 'east', sinceMs: atMs },
  ],
})
const FAILED = { failure: '502' }
const ONE = { service: SINGLE }

const CASES: [story: string, episode: Episode, calls: Call[], notes: Note[], broken: string[]][] = [
  ['an orderly delay of 1 s', fault(), [call(0, 1_000)], [], []],
  ['a longer one', fault(), [call(0, 1_001)], [], ['delayed']],
  ['an orderly failure', fault({ isFault: false }), [call(11_000, 0, FAILED)], [], ['failed']],
  ['a delay of 2 s in a fault', fault(), [call(11_000, 2_000)], [], []],
  ['a longer one', fault(), [call(11_000, 2_001)], [], ['delayed']],
  ['a failure at the affected router', atWest('killed'), [call(9_990, 0, { ...FAILED, router: 'west' })], [], []],
  ['one at another router', atWest('killed'), [call(11_000, 0, FAILED)], [], ['failed']],
  ['one at no router', atWest('killed'), [call(11_000, 0, { ...FAILED, router: undefined })], [], ['failed']],
  ['one before the fault', atWest('killed'), [call(9_000, 0, { ...FAILED, router: 'west' })], [], ['failed']],
  ['one after the episode', atWest('killed'), [call(26_000, 0, { ...FAILED, router: 'west' })], [], ['failed']],
  ['a wait for the slot of a frozen router', atWest('frozen', true), [call(11_000, 11_000, ONE)], [], []],
  ['one that outlasts the silence', atWest('frozen', true), [call(11_000, 11_100, ONE)], [], ['delayed']],
  ['a failure in that wait', atWest('frozen', true), [call(11_000, 9_000, { ...ONE, ...FAILED })], [], ['failed']],
  ['a wait of another service', atWest('frozen', true), [call(11_000, 5_000)], [], ['delayed']],
  ['a wait for the slot of a killed router', atWest('killed', true), [call(11_000, 5_000, ONE)], [], ['delayed']],
  ['a wait although the silent router has no slot', atWest('cut off'), [call(11_000, 5_000, ONE)], [], ['delayed']],
  [
    'a wait for a slot that it may have borrowed',
    atWest('cut off'),
    [call(9_900, 0, { ...ONE, router: 'west' }), call(11_000, 5_000, ONE)],
    [],
    [],
  ],
  ['a wait while the only instance is cut off', CUT, [call(11_000, 9_000)], [listening('far')], []],
  [
    'one although another instance runs',
    CUT,
    [call(11_000, 5_000)],
    [listening('far'), listening('near')],
    ['delayed'],
  ],
  [
    'one that outlasts the start of a replacement',
    CUT,
    [call(11_000, 9_000)],
    [listening('far'), listening('near', 15_000)],
    ['delayed'],
  ],
  [
    'one beside an instance that has stopped',
    CUT,
    [call(11_000, 9_000)],
    [listening('far'), listening('near', 0, 2), { ...listening('near', 1, 2), kind: 'stopping' }],
    [],
  ],
  ['one although no instance is behind the cut', CUT, [call(11_000, 5_000)], [listening('near', 16_000)], ['delayed']],
  [
    'a request that was behind the cut',
    CUT,
    [call(9_990, 9_000)],
    [listening('near'), visit('far', 9_995), visit('near', 19_000)],
    [],
  ],
  [
    'a wait for the slot of a killed router, beside a frozen one',
    fault({
      harms: [...atWest('killed', true).harms, { router: 'north', kind: 'frozen', hadSingleSlot: false, ...SPAN }],
    }),
    [call(11_000, 5_000, ONE)],
    [],
    ['delayed, in a dilemma'],
  ],
  [
    'two requests on one slot after a lease has ended',
    atWest('cut off'),
    [],
    [together(20_100, 20_110)],
    ['over the level, in a dilemma'],
  ],
  ['two requests on one slot', fault(), [], [together(100, 110)], ['over the level']],
  ['one of them from a frozen router', atWest('frozen'), [], [together(9_990, 10_010)], ['over the level']],
  ['one of them from a killed router', atWest('killed'), [], [together(9_990, 10_010)], []],
  ['one of them from its successor', atWest('killed'), [], [together(11_000, 11_010)], ['over the level']],
]

t.test('the judge', async t => {
  for (const [story, episode, calls, notes, broken] of CASES) {
    const history: History = { episodes: [episode], calls, notes, levels: { [SINGLE]: 1, [SLOW]: 250 } }
    t.strictSame(
      judge(history).violations.map(({ rule, isDilemma }) => (isDilemma ? `${rule}, in a dilemma` : rule)),
      broken,
      story,
    )
  }
})
