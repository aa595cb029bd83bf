import {
  computeEffectiveDescription,
  createServicesConfig,
  type QuietSender,
  QuietSenders,
  type ServiceDescription,
  type TokenRecord,
} from '@waiter/services'
import type { HistoryColumns } from '@waiter/status'
import { type AdviceInput, advise } from '@waiter/status/advice'
import t from 'tap'
import { QUIET_LIMITS } from '../../services/src/request/quiet-senders.ts'
import { complete, config, record } from '../../services/test/fixtures.ts'

const NOW_MS = 1_800_000_000_000
const HOUR_MS = 3_600_000
type Figures = { readonly [Name in keyof HistoryColumns]?: number | null }

/** Half an hour of a well-set service: one instance, a request every second, and a peak of half its `mem`. */
const WELL_SET: Figures = {
  requests: 1_800,
  errors: 0,
  refused: 0,
  waiting: 0,
  'waiting-seconds': 0,
  'busy-seconds': 90,
  'p50-ms': 50,
  'p95-ms': 50,
  'p99-ms': 50,
  instances: 1,
  'instance-seconds': 1_800,
  'cold-starts': 0,
  'cold-start-seconds': 0,
  mem: 100,
  'mem-peak': 128,
  cpus: 0.01,
  'cpu-wait-seconds': 0,
  'measured-seconds': 1_800,
}
const UNMEASURED: Figures = { mem: null, 'mem-peak': null, cpus: null, 'measured-seconds': 0 }
const ASLEEP: Figures = { ...UNMEASURED, requests: 0, 'busy-seconds': 0, instances: 0, 'instance-seconds': 0 }
const WAITING: Figures = { instances: 4, 'instance-seconds': 7_200, 'busy-seconds': 3_600, cpus: 0.01 }
const WOKEN: Figures = {
  requests: 3,
  'instance-seconds': 30,
  'cold-starts': 1,
  'cold-start-seconds': 2,
  'measured-seconds': 30,
}
const MONITORED: Figures = { requests: 30, 'busy-seconds': 1 }
const times = (count: number, figures: Figures): Figures[] => Array(count).fill(figures)

interface Case {
  readonly steps?: readonly Figures[]
  /** The steps of the token's earlier versions. */
  readonly earlier?: readonly Figures[]
  readonly keys?: Partial<TokenRecord>
  readonly input?: Partial<AdviceInput>
}

function historyOf(steps: readonly Figures[]): AdviceInput['week'] {
  const columns = Object.fromEntries(
    Object.entries(WELL_SET).map(([name, value]) => [
      name,
      steps.map(step => ({ [name]: value, ...step })[name as 'mem']),
    ]),
  ) as unknown as HistoryColumns
  return { start: new Date(NOW_MS - (steps.length * HOUR_MS) / 2).toISOString(), 'step-secs': 1_800, columns }
}

function adviseOn({ steps = times(49, {}), earlier = [], keys = {}, input = {} }: Case) {
  const history = historyOf(steps)
  const description = { ...complete, ...keys } as ServiceDescription
  return advise({
    token: 'shop',
    record: record({ ...complete, ...keys }),
    description,
    effective: computeEffectiveDescription(description, config),
    config,
    day: history,
    week: history,
    tokenWeek: historyOf([...earlier, ...steps]),
    senders: [],
    standby: { memMb: 0, sinceMs: 0 },
    nowMs: NOW_MS,
    ...input,
  })
}
const commandsOf = (given: Case): string[] =>
  adviseOn(given).map(({ command }) => command.replace('waiter update shop ', ''))

function sender(changes: Partial<QuietSender> = {}, gaps: readonly number[] = Array(15).fill(60)): QuietSender {
  let atMs = NOW_MS
  const timesMs = [atMs, ...gaps.map(secs => (atMs -= secs * 1_000))].reverse()
  const agent = 'Mozilla/5.0+(compatible; UptimeRobot/2.0; http://www.uptimerobot.com/)'
  return { method: 'GET', path: '/', agent, sinceMs: NOW_MS - 24 * HOUR_MS, timesMs, ...changes }
}
const monitored = (senders: readonly QuietSender[], keys: Partial<TokenRecord> = {}, figures = MONITORED): Case => ({
  steps: times(48, figures),
  keys,
  input: { senders },
})
const ROBOT = { path: '/', 'user-agent': 'UptimeRobot' }
const ruleFor = (...rules: object[]): string[] => [`--no-wake '${JSON.stringify(rules)}'`]
const BROWSER = 'Mozilla/5.0 (X11; Linux x86_64) Chrome/140.0 Safari/537.36'

t.test('auto-tune is suggested only if requests take far longer in a crowd, and the key would work', async t => {
  const crowd = { 'busy-seconds': 36_000, 'p50-ms': 2_000 }
  const steps = [...times(47, {}), crowd]
  const keys = { 'concurrency-level': 20, 'scaling-policy': 'adaptive' } as const
  t.strictSame(commandsOf({ steps, keys }), ['--auto-tune true'])
  t.match(adviseOn({ steps, keys })[0]?.evidence, 'with 20 at once, 1,800 requests took about 2,000 ms, against 50 ms')
  const without: Record<string, Case> = {
    'it is set': { steps, keys: { ...keys, 'auto-tune': true } },
    'it is turned off': { steps, keys: { ...keys, 'auto-tune': false } },
    'the policy ignores it': { steps, keys: { ...keys, 'scaling-policy': 'kpa' } },
    'requests are slow by nature': { steps: [...times(47, { 'p50-ms': 1_500 }), crowd], keys },
    'a crowd does no harm': { steps: [...times(47, {}), { ...crowd, 'p50-ms': 60 }], keys },
    'requests are slow without a crowd': { steps: [...times(47, {}), { 'p50-ms': 2_000 }], keys },
    'there is no quiet time to compare with': { steps: times(48, crowd), keys },
  }
  for (const [why, given] of Object.entries(without)) t.strictSame(commandsOf(given), [], why)
})

t.test('each advice needs its evidence, and goes away once it is followed', async t => {
  const smallCluster = createServicesConfig({
    resourceLimits: { capacity: { cpus: 8, memMb: 300 }, quotas: new Map() },
  })
  const spread = [0, 1, 2].map(router => sender({ timesMs: sender().timesMs.filter((_, at) => at % 3 === router) }))
  const cases: readonly (readonly [string, Case, readonly string[]])[] = [
    ['a well-set service', {}, []],
    ['no record', { steps: [] }, []],
    ['no figures of memory and CPU', { steps: times(48, { ...WAITING, ...UNMEASURED }), keys: { mem: 4_096 } }, []],

    ['mem far above the peak', { keys: { mem: 2_048 } }, ['--mem 256']],
    ['too little instance time', { steps: [{}], earlier: times(48, {}), keys: { mem: 2_048 } }, []],
    ['less than a day', { steps: times(47, {}), keys: { mem: 2_048 } }, []],
    ['a day of two versions', { steps: times(2, {}), earlier: times(47, {}), keys: { mem: 2_048 } }, ['--mem 256']],
    ['a high peak of an earlier version', { earlier: [{ 'mem-peak': 1_000 }], keys: { mem: 2_048 } }, []],
    ['a peak that a new version has mended', { earlier: [{ 'mem-peak': 256 }] }, []],
    ['too few requests', { steps: times(49, { requests: 1 }), keys: { mem: 2_048 } }, []],
    ['one high peak', { steps: [{ 'mem-peak': 700 }, ...times(300, {})], keys: { mem: 2_048 } }, []],
    ['a small saving', { steps: times(48, { 'mem-peak': 20 }) }, []],
    ['mem close to the peak', { steps: [{ 'mem-peak': 240 }] }, ['--mem 384']],
    ['mem raised', { steps: times(48, { 'mem-peak': 240 }), keys: { mem: 384 } }, []],
    ['more than the cluster has', { steps: [{ 'mem-peak': 240 }], input: { config: smallCluster } }, []],

    ['instances that wait', { steps: [WAITING] }, ['--concurrency-level 16']],
    [
      'one instance with a queue',
      { steps: [{ 'busy-seconds': 900, 'waiting-seconds': 500, cpus: 0.06 }] },
      ['--concurrency-level 4'],
    ],
    ['more memory may be needed', { steps: times(49, WAITING), keys: { mem: 2_048 } }, ['--concurrency-level 16']],
    ['a higher level', { steps: [WAITING], keys: { 'concurrency-level': 16 } }, []],
    ['instances that compute', { steps: [{ ...WAITING, cpus: 0.4 }] }, []],
    ['instances that wait for a core', { steps: [{ ...WAITING, 'cpu-wait-seconds': 3_000 }] }, []],
    ['instances at a CPU limit', { steps: [{ ...WAITING, cpus: 0.05 }], keys: { cpus: 0.1 } }, []],
    ['instances that the token asks for', { steps: [WAITING], keys: { 'min-instances': 4 } }, []],
    ['one instance without a queue', { steps: times(48, { 'busy-seconds': 900 }) }, []],
    ['a short burst', { steps: [{ ...WAITING, 'busy-seconds': 100, cpus: 0 }] }, []],

    ['a monitor', monitored([sender()]), ruleFor(ROBOT)],
    ['a monitor behind a load balancer', monitored(spread), ruleFor(ROBOT)],
    ['a monitor that causes cold starts', monitored([sender()], {}, WOKEN), ruleFor(ROBOT)],
    ['other rules stay', monitored([sender()], { 'no-wake': [{ path: '/a' }] }), ruleFor({ path: '/a' }, ROBOT)],
    ['its rule', monitored([sender()], { 'no-wake': [ROBOT], 'last-update-time': NOW_MS }, WOKEN), []],
    ['no room for a rule', monitored([sender()], { 'no-wake': Array(16).fill({ path: '/a' }) }), []],
    ['a service with users', monitored([sender()], {}, {}), []],
    ['a service that must run', monitored([sender()], { 'min-instances': 1 }), []],
    [
      'a monitor that was switched off',
      { ...monitored([]), input: { senders: [sender()], nowMs: NOW_MS + HOUR_MS } },
      [],
    ],
    ['too few calls', monitored([sender({}, [60, 60, 60])]), []],
    ['irregular calls', monitored([sender({}, [5, 70, 9, 300, 21, 44, 8, 130, 17, 600, 33, 12])]), []],
    ['a browser that reloads a page', monitored([sender({ agent: BROWSER })]), []],
    [
      'a nameless health check',
      monitored([sender({ agent: BROWSER, path: '/healthz' })]),
      ruleFor({ path: '/healthz' }),
    ],
    ['a name that browsers have, too', monitored([sender({ agent: 'Chrome/140.0' })]), []],
    ['a page about health', monitored([sender({ agent: BROWSER, path: '/health-insurance' })]), []],
    ['a page that reloads itself', monitored([sender({ agent: BROWSER, path: '/live' })]), []],
    ['a path that would be a prefix', monitored([sender({ path: '/*' })]), []],

    ['cold starts every half hour', { steps: times(48, WOKEN) }, ['--keep-warm-secs 3600']],
    ['few cold starts', { steps: times(9, WOKEN) }, []],
    ['fast cold starts', { steps: times(48, { ...WOKEN, 'cold-start-seconds': 0.3 }) }, []],
    ['starts after crashes', { steps: times(48, { ...WOKEN, errors: 2 }) }, []],
    ['a service that must stop', { steps: times(48, WOKEN), keys: { standby: false } }, []],
    ['a new budget', { steps: times(48, WOKEN), input: { standby: { memMb: 512, sinceMs: NOW_MS } } }, []],
  ]
  for (const [story, given, wanted] of cases) t.strictSame(commandsOf(given), wanted, story)
})

t.test('advice does not flap near its thresholds', async t => {
  const follow = (steps: readonly Figures[]): string =>
    steps.map((_, at) => adviseOn({ steps: steps.slice(0, at + 1) }).length).join('')
  // The share of CPU so far is 20 %, 28 %, 24 %, 30 % and 44 %.
  t.equal(follow([0.1, 0.18, 0.08, 0.24, 0.5].map(cpus => ({ ...WAITING, cpus }))), '11110')
  // The number of cold starts within a day wavers between nine and ten, and falls to zero in the end.
  const wavering = Array.from({ length: 200 }, (_, at) => (at % 5 === 0 && at < 150 ? WOKEN : ASLEEP))
  t.match(follow(wavering), /^0+1+0+$/)
})

t.test('the text of a client cannot leave the quotes of a command', async t => {
  const path = '/a\';touch$IFS`id`!\\"'
  const keys = { 'no-wake': [{ path: '/b', body: 'é\u001b[2J\n' }] }
  const [command = ''] = commandsOf(monitored([sender({ path, agent: "$(id)' \u001b evil" })], keys))
  const [, json = ''] = /^--no-wake '([ -&(-~]*)'$/.exec(command) ?? []
  t.strictSame(JSON.parse(json), [...keys['no-wake'], { path, 'user-agent': 'evil' }])
  t.strictSame(commandsOf(monitored([sender({ path: '/\u001b[2J' })])), [])
  t.equal(adviseOn({ keys: { mem: 2_048 }, input: { token: 'a$b' } })[0]?.command, "waiter update 'a$b' --mem 256")
})

t.test('advice names the field of an object, the file of a folder, and the key for standby', async t => {
  const keys = { mem: 2_048, owner: 'namespace team', 'kubernetes-object': 'uid' }
  t.has(adviseOn({ keys, input: { token: 'shop.team' } })[0], {
    command: `kubectl -n team patch waitertoken shop --type merge -p '{"spec":{"mem":256}}'`,
    edit: 'The field is spec.mem of the WaiterToken team/shop; change it in the manifest too.',
  })
  t.match(
    adviseOn({ keys: { mem: 2_048, release: 'sha256:0' } })[0]?.edit,
    /waiter-app\.yaml sets mem.*build-mem: 2048/,
  )
  t.match(adviseOn({ steps: times(48, WOKEN) })[0]?.edit, /set scaling\.standby-mem to 256/)
  t.equal(adviseOn({ steps: times(48, WOKEN), input: { standby: undefined } })[0]?.edit, null)
})

t.test('the notes of a router are bounded, and keep a monitor among many other senders', async t => {
  const notes = new QuietSenders()
  const note = (id: string, path: string, atMs: number, method = 'GET'): void =>
    notes.note(id, { method, path, agent: 'a'.repeat(9_000) }, atMs)
  for (let at = 0; at < 40; at++) {
    note('s', '/health', at)
    for (let other = 0; other < Math.min(at, 20); other++) note('s', `/${at}/${other}`, at)
  }
  const [monitor, ...others] = notes.list('s')
  t.strictSame(
    [monitor?.path, monitor?.sinceMs, monitor?.timesMs.length, monitor?.agent.length, others.length + 1],
    ['/health', 0, QUIET_LIMITS.times, QUIET_LIMITS.agentChars, QUIET_LIMITS.senders],
  )
  note('other', '/form', 0, 'POST')
  note('other', `/${'long'.repeat(99)}`, 0)
  t.strictSame(notes.list('other'), [])
  for (let at = 0; at < QUIET_LIMITS.services; at++) note(`s${at}`, '/', 50)
  const last = `s${QUIET_LIMITS.services - 1}`
  t.strictSame([notes.list('s').length > 0, notes.list(last).length], [true, 0], 'notes in use stay')
  note(last, '/', 3 * HOUR_MS)
  t.strictSame([notes.list('s').length, notes.list(last).length], [0, 1], 'expired notes give way')
})
