import type { ServiceSummary, SuccessionState } from '@waiter/protocol'
import {
  createServicesConfig,
  createSimpleEntitlements,
  type Descriptor,
  nextRollout,
  type ResolveInput,
  resolveDescriptor,
  type TokenRecord,
  tokenEtag,
} from '@waiter/services'
import t, { type Test } from 'tap'
import type { HeaderReader } from '../src/http/page-calls.ts'
import { NO_HEAD } from '../src/versions/traffic-splitter.ts'
import type { Choice } from '../src/versions/version-chooser.ts'
import { createVersions } from './support/versions.ts'

const config = createServicesConfig()
const SECOND = 1_000
const WRITTEN_MS = 1_000_000

/** A token with versions `1`, `2` …, the newest written just now, and what is known of the services in the test's hands. */
function world(t: Test, changes: readonly Partial<TokenRecord>[], headers: Record<string, string> = {}) {
  const clock = { nowMs: WRITTEN_MS }
  const around = createVersions(createSimpleEntitlements(['alice']), () => clock.nowMs)
  const records: TokenRecord[] = []
  for (const [index, change] of changes.entries()) {
    const previous = records.at(-1)
    records.push({
      cmd: 'serve',
      cpus: 1,
      mem: 64,
      version: String(index + 1),
      'run-as-user': 'alice',
      'permitted-user': '*',
      cluster: 'w',
      root: 'w',
      owner: 'alice',
      'last-update-user': 'alice',
      'last-update-time': WRITTEN_MS - (changes.length - 1 - index) * 60 * SECOND,
      ...change,
      ...(previous && { previous }),
    })
  }
  around.tokens.set('app', records.at(-1)!)
  const input: ResolveInput = {
    headers: new Map([['token', 'app'], ...Object.entries(headers)]),
    host: undefined,
    findToken: name => around.tokens.get(name),
    requester: 'alice',
    isOneUser: true,
    config,
  }
  const resolve = (record: TokenRecord): Descriptor => {
    const resolved = resolveDescriptor({ ...input, findToken: () => record })
    if (!resolved.ok) throw new Error(resolved.error.message)
    return resolved.value
  }
  const descriptors = records.map(resolve)
  const tell = (version: number, healthy: number, successions: readonly SuccessionState[] = []) =>
    around.table.applyAssignment({
      isFull: false,
      upserts: [
        { definition: descriptors[version - 1]!.definition, leases: [], summary: summaryOf(healthy, successions) },
      ],
      removals: [],
    })
  const choose = (isRemembered = true) => {
    const choice = around.versions.choose(descriptors.at(-1)!, input, { isRemembered, isLatest: false })
    t.teardown(() => around.versions.forget(choice))
    return choice
  }
  const versionOf = ({ resolution }: Choice) => resolution.ok && resolution.value.core.version
  const state = (from: number, kind: SuccessionState['kind']): SuccessionState => ({
    predecessorId: descriptors[from - 1]!.serviceId,
    token: 'app',
    version: tokenEtag(records.at(-1)!),
    kind,
    reason: 'because',
    wanted: 1,
  })
  return { ...around, clock, records, descriptors, tell, choose, versionOf, state, input }
}

function summaryOf(healthy: number, successions: readonly SuccessionState[]): ServiceSummary {
  return {
    status: healthy > 0 ? 'Running' : 'Starting',
    healthy,
    unhealthy: 0,
    requested: 1,
    scalingState: 'stable',
    problem: null,
    startTrouble: null,
    sourceTokens: [],
    isOnTheFly: false,
    isStale: false,
    successions,
    outstanding: 0,
    total: 0,
    lastRequestMs: 0,
  }
}

type Call = Record<string, string>
const PAGE: Call = { method: 'GET', path: '/cart', accept: 'text/html' }
const FROM_PAGE: Call = { method: 'GET', referer: 'http://app/cart' }
const SCRIPT: Call = { ...FROM_PAGE, path: '/app.js' }
const API_CALL: Call = { ...FROM_PAGE, path: '/api/items' }
const FORM: Call = { ...FROM_PAGE, method: 'POST', path: '/cart' }

/** Returns a client that keeps its cookie. It tells the version that answers a call, and whether the call is judged. */
function visitor(choice: Choice) {
  let cookie: string | undefined
  return (call: Call, keepsCookie = true): string => {
    const head = { ...call, authority: 'app', get: (name: string) => (name === 'cookie' ? cookie : call[name]) }
    const picked = choice.splitter?.pick(head) ?? choice.resolution
    if (!picked.ok) return picked.error.kind
    if (keepsCookie) cookie = picked.answerHeaders[0]?.[1].split(';')[0] ?? cookie
    return `${picked.value.core.version}${picked.isUnjudged ? ' unjudged' : ''}`
  }
}

t.test('an earlier version serves only the callers whom it admits itself', async t => {
  const entitlements = createSimpleEntitlements()
  const own = { 'run-as-user': undefined, 'permitted-user': undefined } as unknown as Partial<TokenRecord>
  const split = { 'traffic-split': { percent: 1 } }
  type Row = [story: string, writes: Partial<TokenRecord>[], requester: string | undefined, served: string[]]
  const rows: Row[] = [
    ['the same access', [{}, {}], 'bob', ['1']],
    ['both without a login', [{ authentication: 'disabled' }, { authentication: 'disabled' }], undefined, ['1']],
    ['the login is disabled', [{}, { authentication: 'disabled' }], undefined, ['2']],
    ['also in a split', [{}, { authentication: 'disabled', ...split }], undefined, ['2']],
    ['a user is added', [{ 'permitted-user': 'alice' }, {}], 'bob', ['2']],
    ['also in a split', [{ 'permitted-user': 'alice' }, split], 'bob', ['2']],
    ['the earlier user', [{ 'permitted-user': 'alice' }, {}], 'alice', ['1']],
    ['hidden values were removed', [{ ...own, env: { KEY: 'of alice' } }, own], 'bob', ['2']],
  ]
  for (const [story, writes, requester, served] of rows) {
    const w = world(t, writes)
    const input = { ...w.input, requester, entitlements, isOneUser: false }
    const [earlier, latest] = w.records.map(record => {
      const resolved = resolveDescriptor({ ...input, findToken: () => record })
      if (!resolved.ok) throw new Error(resolved.error.message)
      return resolved.value
    })
    const upserts = [{ definition: earlier!.definition, leases: [], summary: summaryOf(1, []) }]
    w.table.applyAssignment({ isFull: false, upserts, removals: [] })
    const choice = w.versions.choose(latest!, input, { isRemembered: false, isLatest: false })
    const resolutions = Array.from({ length: 20 }, () => choice.splitter?.pick(NO_HEAD) ?? choice.resolution)
    const versions = resolutions.map(one => (one.ok ? one.value.core.version : one.error.message))
    t.strictSame([...new Set(versions)], served, story)
  }
})

t.test('the only version of a token serves without a rollout', async t => {
  const w = world(t, [{}])
  t.equal(w.versionOf(w.choose()), '1')
  t.strictSame(w.wanted, [])
})

t.test(
  'the old version serves until the leader says that the new one is ready; the choice follows by itself',
  async t => {
    const w = world(t, [{}, {}])
    w.tell(1, 3)
    const choice = w.choose()
    t.equal(w.versionOf(choice), '1')
    t.match(choice.resolution, { fallbackFrom: w.descriptors[1]!.serviceId })
    t.match(w.wanted, [
      {
        definition: { id: w.descriptors[1]!.serviceId },
        predecessorId: w.descriptors[0]!.serviceId,
        share: 1,
        withdrawIfBad: true,
        token: 'app',
        version: tokenEtag(w.records[1]!),
      },
    ])
    w.tell(2, 1, [w.state(1, 'pending')])
    t.equal(w.versionOf(choice), '1', 'healthy, but too small')
    w.tell(2, 3, [w.state(1, 'ready')])
    t.equal(w.versionOf(choice), '2')
    t.match(choice.resolution, { fallbackFrom: undefined })
    w.tell(2, 0, [w.state(1, 'ready')])
    t.equal(w.versionOf(choice), '1', 'it fell ill')
    t.equal(w.versionOf(w.choose()), '1', 'another selection finds the same')
    t.equal(w.wanted.length, 1, 'and does not ask again')
    w.clock.nowMs += 6 * SECOND
    w.tell(2, 0, [w.state(1, 'ready')])
    t.equal(w.wanted.length, 2, 'after a while it does')
  },
)

t.test('a leader that does not answer does not keep a healthy version from serving', async t => {
  const w = world(t, [{}, {}])
  w.tell(1, 1)
  w.tell(2, 1)
  const choice = w.choose()
  t.equal(w.versionOf(choice), '1')
  w.clock.nowMs += 2 * SECOND
  w.tell(2, 2)
  t.equal(w.versionOf(choice), '2')
  const alone = world(t, [{}, {}])
  alone.link.leader = { isConnected: false, leaderId: null, term: 0 }
  alone.tell(1, 1)
  alone.tell(2, 1)
  t.equal(alone.versionOf(alone.choose()), '2', 'nor does one that is away')
})

t.test('after the fallback period, or without one, requests wait for the new version', async t => {
  const w = world(t, [{}, { 'fallback-period-secs': 10 }])
  w.tell(1, 1)
  const choice = w.choose()
  t.equal(w.versionOf(choice), '1')
  w.clock.nowMs += 10 * SECOND
  w.tell(1, 2)
  t.equal(w.versionOf(choice), '2')
  t.equal(w.versionOf(w.choose()), '2')
  for (const headers of [{}, { 'fallback-period-secs': '0' }] as const) {
    const none = world(t, [{}, 'fallback-period-secs' in headers ? {} : { 'fallback-period-secs': 0 }], headers)
    none.tell(1, 1)
    t.equal(none.versionOf(none.choose()), '2')
    t.strictSame(none.wanted, [])
  }
  const longer = world(t, [{}, { 'fallback-period-secs': 0 }], { 'fallback-period-secs': '60' })
  longer.tell(1, 1)
  t.equal(longer.versionOf(longer.choose(false)), '1', 'a header may also give one')
})

t.test('a withdrawn version does not serve, whether the leader or the store reports it first', async t => {
  const w = world(t, [{}, {}])
  w.tell(1, 1)
  w.tell(2, 1, [w.state(1, 'ready')])
  const choice = w.choose()
  t.equal(w.versionOf(choice), '2')
  w.tell(2, 1, [w.state(1, 'withdrawn')])
  t.equal(w.versionOf(choice), '1', 'the leader')

  const [old, latest] = w.descriptors
  const stored = world(t, [{}, {}])
  stored.withdrawals.set('app', {
    withdrawals: [
      {
        ...latest!.tokens[0]!,
        serviceId: latest!.serviceId,
        predecessorId: old!.serviceId,
        code: 'latency',
        reason: 'slow',
        atMs: WRITTEN_MS,
      },
    ],
  })
  stored.tell(2, 1)
  t.equal(stored.versionOf(stored.choose()), '1', 'the store, also when nothing of the old one runs')
  stored.clock.nowMs += 86_400 * SECOND
  t.equal(stored.versionOf(stored.choose()), '1', 'also after the fallback period')
})

t.test('a rewritten version with an unchanged service stays withdrawn', async t => {
  const w = world(t, [{ version: 'old' }, { version: 'bad' }, { version: 'bad', 'stale-timeout-mins': 1 }])
  w.tell(1, 1)
  w.tell(3, 1, [w.state(1, 'withdrawn')])
  t.equal(w.versionOf(w.choose()), 'old')
})

t.test('rejects a user who may not use the chosen version, and does not cache the rejection', async t => {
  const w = world(t, [{ 'permitted-user': 'bob' }, {}])
  w.tell(1, 1)
  const choice = w.choose()
  t.match(choice.resolution, { ok: false, error: { status: 403 } })
  w.tell(2, 1, [w.state(1, 'ready')])
  t.match(choice.resolution, { ok: false }, 'nobody follows it')
  t.equal(w.versionOf(w.choose()), '2')
})

t.test('references are noted once, and again after the service is gone', async t => {
  const w = world(t, [{}])
  w.choose()
  w.choose()
  const [descriptor] = w.descriptors
  t.strictSame(w.references.collect(false), [{ serviceId: descriptor!.serviceId, sourceTokens: descriptor!.tokens }])
  t.strictSame(w.references.collect(false), [])
  t.equal(w.references.collect(true).length, 1)
  w.table.applyAssignment({ isFull: false, upserts: [], removals: [descriptor!.serviceId] })
  t.strictSame(w.references.collect(true), [])
  w.choose()
  t.equal(w.references.collect(false).length, 1)
})

t.test('a traffic split', async t => {
  const share = (choice: Choice, head: Record<string, string> = {}, count = 1_000) => {
    let newest = 0
    for (let index = 0; index < count; index++) {
      const picked = choice.splitter?.pick({ get: name => head[name] })
      if (picked?.ok && picked.value.core.version === '2') newest += 1
    }
    return newest / count
  }
  const split = (more: object) => world(t, [{}, { 'traffic-split': { percent: 30, ...more } }])

  await t.test('gives each version its share once both are running', async t => {
    const w = split({})
    w.tell(1, 1)
    const choice = w.choose()
    t.equal(choice.splitter, undefined, 'the new one is not there')
    t.equal(w.versionOf(choice), '1')
    t.match(w.wanted, [{ share: 0.3 }], 'and is started for its share')
    w.tell(2, 1, [w.state(1, 'ready')])
    t.ok(Math.abs(share(choice) - 0.3) < 0.005)
    w.tell(1, 0)
    t.equal(choice.splitter, undefined, 'without the old one, the new one takes everything')
    t.equal(w.versionOf(choice), '2')
    w.tell(2, 0, [w.state(1, 'ready')])
    w.tell(1, 1)
    w.clock.nowMs += 86_400 * SECOND
    w.tell(1, 2)
    t.equal(w.versionOf(choice), '1', 'and the other way round, at any time')
  })

  await t.test('starts its versions only for a request', async t => {
    const w = split({})
    const started: string[] = []
    const ignore = (): void => undefined
    const needService = ({ id }: { id: string }): void => void started.push(id)
    w.table.connect({ needService, followService: ignore, noteLoadChange: ignore, noteReducedUse: ignore })
    w.tell(1, 1)
    w.tell(2, 1, [w.state(1, 'ready')])
    const choice = w.choose()
    w.clock.nowMs += 60 * SECOND
    w.tell(2, 0, [w.state(1, 'ready')])
    w.tell(1, 0)
    t.strictSame([started, w.wanted], [[], []], 'the idle versions stay stopped')
    t.equal(share(choice, {}, 1), 1)
    t.strictSame(started, [w.descriptors[0]!.serviceId])
  })

  await t.test('pins a user to a version by a header', async t => {
    const w = split({ sticky: 'header:x-user' })
    w.tell(1, 1)
    w.tell(2, 1, [w.state(1, 'ready')])
    const choice = w.choose()
    let newest = 0
    for (let user = 0; user < 500; user++) {
      const one = share(choice, { 'x-user': `user-${user}` }, 5)
      t.ok(one === 0 || one === 1)
      newest += one
    }
    t.ok(Math.abs(newest / 500 - 0.3) < 0.07, `${newest} of 500 users`)
  })

  await t.test('keeps a browser on one version without a setting, and deals out the calls of a program', async t => {
    const w = split({})
    w.tell(1, 1)
    w.tell(2, 1, [w.state(1, 'ready')])
    const choice = w.choose()
    const play = (calls: readonly Call[]): string => {
      const visit = visitor(choice)
      return [...new Set(calls.map(call => visit(call)))].sort().join()
    }
    const visits = Array.from({ length: 10 }, () => play([PAGE, SCRIPT, API_CALL, FORM, PAGE]))
    t.strictSame(new Set(visits), new Set(['1', '2']))
    t.equal(play(new Array(10).fill({ method: 'GET', path: '/api/items' })), '1,2')
  })

  await t.test('pins a user to a version by a cookie', async t => {
    const w = split({ sticky: 'cookie' })
    w.tell(1, 1)
    w.tell(2, 1, [w.state(1, 'ready')])
    const choice = w.choose()
    const first = choice.splitter?.pick({ get: () => undefined })
    const [name, cookie] = first?.answerHeaders[0] ?? []
    t.equal(name, 'set-cookie')
    t.match(cookie, /^x-waiter-split-[0-9a-f]{8}=\d+; Path=\/; Max-Age=2592000; HttpOnly; SameSite=Lax$/)
    const again = choice.splitter?.pick({ get: () => `other=1; ${cookie?.split(';')[0]}` })
    t.equal(again?.value, first?.value)
    t.strictSame(again?.answerHeaders, [], 'it is not set again')
  })
})

t.test('a version that has taken over keeps its requests when the leader changes', async t => {
  const w = world(t, [{}, {}])
  w.tell(1, 3)
  w.tell(2, 3, [w.state(1, 'ready')])
  w.tell(2, 3)
  const choice = w.choose()
  t.equal(w.versionOf(choice), '2', 'the new leader does not know of the succession')
  w.tell(2, 1, [w.state(1, 'pending')])
  t.equal(w.versionOf(choice), '2', 'it begins the succession again')
  w.tell(2, 0, [w.state(1, 'pending')])
  w.tell(2, 1, [w.state(1, 'pending')])
  t.equal(w.versionOf(choice), '1', 'after an outage, the version must grow again')
})

t.test('a version that was scaled to zero does not serve, but a bad successor can be withdrawn for it', async t => {
  const w = world(t, [{}, {}])
  const { definition } = w.descriptors[0]!
  const summary = { ...summaryOf(0, []), requested: 0 }
  w.table.applyAssignment({ isFull: false, upserts: [{ definition, leases: [], summary }], removals: [] })
  const choice = w.choose()
  t.equal(w.versionOf(choice), '2')
  t.match(w.wanted, [{ predecessorId: definition.id, withdrawIfBad: true }])
  w.tell(2, 0, [w.state(1, 'withdrawn')])
  t.equal(w.versionOf(choice), '1')
})

t.test('a queued request moves to the version that serves, even after the cached choices were cleared', async t => {
  const w = world(t, [{}, {}])
  const choice = w.choose()
  const queued = choice.resolution.ok ? choice.resolution.value : w.descriptors[0]!
  const replacement = () => {
    const found = w.versions.findReplacement(queued)
    return typeof found === 'object' ? found.core.version : found
  }
  w.versions.forget(choice)
  t.equal(replacement(), undefined, 'it waits for the new version')
  w.tell(2, 0, [w.state(1, 'withdrawn')])
  t.equal(replacement(), '1', 'the new version is withdrawn')
  const third = { ...w.records[1]!, version: '3', previous: w.records[1]! }
  w.tokens.set('app', third)
  t.equal(replacement(), '3', 'a newer version is written')
  w.tokens.set('app', { ...third, owner: 'bob' })
  t.equal(replacement(), undefined, 'it is not sent to another owner')
  w.tokens.set('app', { ...third, deleted: true })
  w.table.applyAssignment({ isFull: false, upserts: [], removals: [queued.serviceId] })
  t.equal(replacement(), 'deleted')
})

t.test('a version from before a deletion never serves', async t => {
  const w = world(t, [{}, {}])
  const deleted = { ...w.records[0]!, deleted: true, previous: w.records[0]! }
  w.tokens.set('app', { ...w.records[1]!, previous: deleted })
  w.tell(1, 1)
  const latest = resolveDescriptor(w.input)
  const choice = latest.ok && w.versions.choose(latest.value, w.input, { isRemembered: false, isLatest: false })
  t.equal(choice && w.versionOf(choice), '2')
})

t.test('a version that has taken over keeps its requests while it is idle, but not when it fails', async t => {
  const w = world(t, [{}, {}])
  const { serviceId, tokens } = w.descriptors[1]!
  const observation = { kind: 'serving', etag: tokens[0]!.version, serviceId } as const
  const input = { record: undefined, token: w.records[1], withdrawals: undefined, config, nowMs: WRITTEN_MS }
  w.stored.set('app', nextRollout({ ...input, observation }).record!)
  w.tell(1, 1)
  const choice = w.choose()
  t.equal(w.versionOf(choice), '2')
  w.tell(2, 0)
  t.equal(w.versionOf(choice), '2', 'requests wait for its start')
  w.tell(2, 1)
  w.tell(2, 0)
  t.equal(w.versionOf(choice), '1')
})

t.test('a write that returns to a version which still fails to start leaves requests at the good one', async t => {
  const w = world(t, [{}, {}])
  const { definition, serviceId } = w.descriptors[1]!
  const summary = { ...summaryOf(0, []), problem: { key: 'bad-startup-command', message: 'It exits', details: {} } }
  w.table.applyAssignment({ isFull: false, upserts: [{ definition, leases: [], summary }], removals: [] })
  t.equal(w.versionOf(w.choose()), '1')
  t.ok(
    w.references.collect(false).some(row => row.serviceId === serviceId),
    'the leader learns of the write',
  )
})

for (const kind of ['withdrawn', 'pending'] as const)
  t.test(`a failing version is passed over while the leader reports an earlier write of it as ${kind}`, async t => {
    const w = world(t, [{}, {}])
    const problem = { key: 'bad-startup-command', message: 'It exits', details: {} }
    const summary = { ...summaryOf(0, [{ ...w.state(1, kind), version: 'E-earlier' }]), problem }
    const { definition } = w.descriptors[1]!
    w.table.applyAssignment({ isFull: false, upserts: [{ definition, leases: [], summary }], removals: [] })
    t.equal(w.versionOf(w.choose()), '1')
  })

t.test('a new leader is told the token of a version that is starting but has had no request', async t => {
  const w = world(t, [{}, {}])
  w.tell(1, 1)
  w.choose()
  t.ok(w.references.collect(true).some(row => row.serviceId === w.descriptors[1]!.serviceId))
})

t.test('a queued request fails if it may not follow an update, and its version cannot start again', async t => {
  for (const [keys, expected] of [
    [{ 'single-instance': true }, 'replaced'],
    [{}, undefined],
  ] as const) {
    const w = world(t, [keys])
    w.choose()
    const paused = { ...w.records[0]!, maintenance: { message: 'Back soon' }, previous: w.records[0]! }
    w.tokens.set('app', paused)
    t.equal(w.versions.findReplacement(w.descriptors[0]!), undefined, 'its version is still the latest')
    w.tokens.set('app', { ...paused, version: '2' })
    t.equal(w.versions.findReplacement(w.descriptors[0]!), expected)
  }
})

t.test('during a comparison, each request goes to one of the two versions', async t => {
  const w = world(t, [{}, {}])
  w.tell(1, 2)
  w.tell(2, 2, [w.state(1, 'ready')])
  const choice = w.choose()
  const countOld = (head: HeaderReader = { get: () => undefined }): number =>
    Array.from({ length: 100 }, () => choice.splitter?.pick(head) ?? choice.resolution).filter(
      picked => picked.ok && picked.value.core.version === '1',
    ).length
  const compared = [{ ...w.state(1, 'ready'), isCompared: true }]
  t.equal(countOld(), 0)
  w.tell(2, 2, compared)
  t.ok(Math.abs(countOld() - 50) <= 2, 'half of them')
  t.equal(countOld(NO_HEAD), 0, 'no scheduled call')
  w.tell(2, 18, compared)
  t.ok(Math.abs(countOld() - 10) <= 2, 'fewer if the old version has shrunk')
  w.tell(1, 0)
  t.equal(countOld(), 0, 'none if it would have to start')
  w.tell(1, 2)
  w.tell(2, 2, [w.state(1, 'ready')])
  t.equal(countOld(), 0, 'none afterwards')
})

t.test('the visitors of a version in doubt', async t => {
  const doubt = (flags: Partial<SuccessionState>, keys: Partial<TokenRecord> = {}) => {
    const w = world(t, [keys, keys])
    const report = (more: Partial<SuccessionState>) => w.tell(2, 1, [{ ...w.state(1, 'ready'), ...more }])
    w.tell(1, 1)
    report(flags)
    const choice = w.choose()
    return { ...w, report, arrive: () => visitor(choice) }
  }

  await t.test('stay on the version of their page, until they load one after the comparison', async t => {
    const w = doubt({ isCompared: true })
    const visits = [w.arrive(), w.arrive()]
    const play = (...calls: Call[]) => visits.map(visit => calls.map(call => visit(call)).join())
    t.strictSame(play(PAGE, SCRIPT, API_CALL, FORM, PAGE), ['2,2,2,2,2', '1,1,1,1,1'])
    w.report({})
    t.strictSame(play(FORM, PAGE, FORM), ['2,2,2', '1,2,2'])
  })

  await t.test('reach no old code by a cookie, unless there has been a comparison and the code still runs', async t => {
    const w = doubt({ isCompared: true })
    const [, visit] = [w.arrive(), w.arrive()].filter(one => one(PAGE))
    w.tell(2, 1)
    w.report({ isInDoubt: true })
    t.equal(visit!(FORM), '2')
    w.report({ isCompared: true })
    t.equal(visit!(FORM), '1')
    w.tell(1, 0)
    t.equal(visit!(FORM), '2')
  })

  await t.test('judge it in place of old tabs', async t => {
    for (const keys of [{}, { 'single-instance': true }]) {
      const w = doubt({ isInDoubt: true }, keys)
      const [old, fresh] = [w.arrive(), w.arrive()]
      t.strictSame([old(FORM), old(SCRIPT), old(API_CALL)], ['2 unjudged', '2 unjudged', '2'])
      t.strictSame([fresh(PAGE), fresh(FORM), old(API_CALL)], ['2', '2', '2 unjudged'])
      t.strictSame([old(PAGE), old(FORM)], ['2', '2'], 'a reloaded tab counts')
    }
  })

  await t.test('do not stand for other programs, or for other calls', async t => {
    const w = doubt({ isInDoubt: true })
    const call = { method: 'POST', path: '/orders', 'user-agent': 'app/1' }
    const [old, fresh] = [w.arrive(), w.arrive()]
    t.strictSame([fresh(PAGE), fresh(API_CALL), old(call), fresh(call)], ['2', '2', '2', '2'])
    t.strictSame(
      [old(call), old({ ...call, path: '/hook' }), old({ ...call, 'user-agent': 'curl' })],
      ['2 unjudged', '2', '2'],
    )
  })

  await t.test('are compared by their calls if their pages come from elsewhere', async t => {
    const w = doubt({ isCompared: true })
    const visits = [w.arrive(), w.arrive()].map(visit => [visit(API_CALL), visit(API_CALL), visit(API_CALL)].join())
    t.strictSame(visits, ['2,2,2', '1,1,1'])
  })

  await t.test('get no cookie before the doubt or after the probation', async t => {
    const w = doubt({})
    t.equal(w.choose().splitter, undefined)
    w.report({ isInDoubt: true })
    w.tell(2, 1)
    t.equal(w.choose().splitter, undefined)
  })
})

t.test(
  'a comparison never reaches old code beside a single instance, or another version than the last good one',
  async t => {
    const stories: readonly (readonly Partial<TokenRecord>[])[] = [
      [{ 'single-instance': true }, { 'single-instance': true }],
      [{ authentication: 'disabled' }, {}, {}],
    ]
    for (const changes of stories) {
      const w = world(t, changes)
      w.tell(1, 1)
      w.tell(changes.length, 1, [{ ...w.state(1, 'ready'), isCompared: true }])
      const visit = visitor(w.choose())
      t.strictSame(new Set(Array.from({ length: 9 }, () => visit(PAGE, false))), new Set([String(changes.length)]))
    }
  },
)
