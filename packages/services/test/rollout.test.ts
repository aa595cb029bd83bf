import {
  createSimpleEntitlements,
  decideTokenDelete,
  isRolledBack,
  type JsonObject,
  mayGoBack,
  maySessionsReach,
  mayStandIn,
  mergeDefaults,
  nextRollout,
  OVERTIME_MS,
  PROBATION_MS,
  planRollback,
  projectWithdrawals,
  type RolloutObservation,
  type RolloutRecord,
  type ServiceDescription,
  type ServicesConfig,
  type TokenRecord,
  tokenEtag,
  type Withdrawal,
} from '@waiter/services'
import * as fc from 'fast-check'
import t from 'tap'
import { complete, config as defaultConfig, posted, record as tokenOf } from './fixtures.ts'

const BASE = { ...complete, 'run-as-user': 'alice', 'permitted-user': '*' }
const split = (percent: number) => ({ 'traffic-split': { percent } })
const MAINTENANCE = { maintenance: { message: 'Back soon' } }

/** One token and its leader. The service of version `N` has the id `sN`. */
class Story {
  readonly config: ServicesConfig
  nowMs = 1_000_000
  token: TokenRecord | undefined
  record: RolloutRecord | undefined
  actions: readonly string[] = []
  /** The entries of `withdrawals/` that a leader of an earlier release has written. */
  readonly legacy: Withdrawal[] = []
  /** False while a leader of an earlier release leads. It leaves the record as it is. */
  isRecording = true

  constructor(historyLengthMax = 5) {
    this.config = { ...defaultConfig, token: { ...defaultConfig.token, historyLengthMax } }
  }

  write(version: string, more: JsonObject = {}, isRetry = false): this {
    const { owner = this.token?.owner ?? 'alice', ...body } = more
    const existing = this.token && { ...this.token }
    const nowMs = ++this.nowMs
    const { record } = posted({
      existing,
      body: { ...BASE, version, ...body },
      requester: 'alice',
      entitlements: { ...createSimpleEntitlements(['alice']), mayRunAs: () => true, mayChooseUser: () => true },
      config: this.config,
      isRetry,
      nowMs,
    })
    this.token = { ...record, owner: String(owner) }
    return this.step()
  }

  delete(): this {
    const entitlements = createSimpleEntitlements()
    const requester = this.token!.owner
    const input = { token: 'app', existing: this.token, isHardDelete: false, requester, entitlements }
    const decision = decideTokenDelete({ ...input, nowMs: ++this.nowMs, config: this.config })
    if (decision.ok && decision.value.kind === 'soft-deleted') this.token = decision.value.record
    return this.step()
  }

  serves(): this {
    return this.step({ kind: 'serving', etag: tokenEtag(this.token!), serviceId: `s${this.token!.version}` })
  }

  fails(serviceId = `s${this.token!.version}`, reason = 'It crashes.'): this {
    const source = { token: 'app', version: tokenEtag(this.token!) }
    const withdrawal = {
      ...source,
      serviceId,
      predecessorId: '',
      code: 'crash-loop',
      reason,
      atMs: this.nowMs,
    } as const
    if (!this.isRecording) this.legacy.unshift(withdrawal)
    return this.step({ kind: 'bad', withdrawal })
  }

  pass(ms: number): this {
    this.nowMs += ms
    return this
  }

  recording(isRecording: boolean): this {
    this.isRecording = isRecording
    return this
  }

  step(observation?: RolloutObservation): this {
    if (!this.isRecording) return this
    const step = nextRollout({ ...this.#input, observation, isNew: true })
    // Pass the record through JSON, as the store does.
    this.record = step.record && JSON.parse(JSON.stringify(step.record))
    this.actions = step.actions
    return this
  }

  /** Reads the record as a router or a new leader does. */
  read(): ReturnType<typeof nextRollout> {
    return nextRollout(this.#input)
  }

  /** Describes the record as `latest<fallback !withdrawn`. A question mark follows a fallback that has not served. */
  get text(): string {
    const { record } = this.read()
    if (record === undefined) return 'none'
    const { latest, fallback, withdrawn } = record
    const back = fallback === undefined ? '' : `<${fallback.token.version}${fallback.isGood ? '' : '?'}`
    return [latest.token.version + back, ...withdrawn.map(({ serviceId }) => `!${serviceId}`)].join(' ')
  }

  get #input() {
    const { record, token, config, nowMs } = this
    return { record, token, withdrawals: { withdrawals: this.legacy }, config, nowMs }
  }
}

const good = (more: JsonObject = {}) => new Story().write('1', more).serves()
const withdrawn = () => good().write('2').fails()
const old = () => new Story().recording(false).write('1')

function expectAll(title: string, rows: readonly (readonly [string, Story, string])[]): void {
  t.test(title, async t => {
    for (const [name, story, expected] of rows) t.equal(story.text, expected, name)
  })
}

expectAll('RO1 the last good version is the fallback of a new description', [
  ['the first version', good(), '1'],
  ['an update', good().write('2'), '2<1'],
  ['a candidate that never served is skipped', good().write('2').write('3'), '3<1'],
  ['a candidate that took over', good().write('2').serves().write('3'), '3<2'],
  ['a withdrawn candidate that took over', good().write('2').serves().fails().write('3'), '3<1 !s2'],
  ['no version has served', new Story().write('1').write('2').write('3'), '3<2?'],
  ['a return to the fallback', withdrawn().write('1').write('3'), '3<1 !s2'],
])

t.test('RO2 a write of metadata keeps the fallback and the takeover, unless it changes a split', async t => {
  const story = good()
  for (const percent of [1, 2, 5, 10, 15, 20, 50]) story.write('2', split(percent)).serves()
  t.equal(story.text, '2<1')
  t.equal(story.write('2').record?.takeover, undefined, 'the end of a split needs a new takeover')
  const { takeover } = story.serves().record!
  t.strictSame(story.write('2', MAINTENANCE).record?.takeover, takeover)
})

expectAll('RO3 a version is good once it has served all requests', [
  ['a share of a split', good().write('2', split(10)).serves().write('3', split(10)), '3<1'],
  ['the end of the split', good().write('2', split(10)).serves().write('2').serves().write('3'), '3<2'],
  ['a split that is added later', good().write('2').serves().write('2', split(10)).write('3'), '3<2'],
])

expectAll('RO4 a withdrawal belongs to a service of the token, not to a write', [
  ['maintenance', withdrawn().write('2', MAINTENANCE).write('2'), '2<1 !s2'],
  ['the description is written again later', withdrawn().write('3').serves().write('2'), '2<3 !s2'],
  ['the service of one requester', good().write('2').fails('s2-bob'), '2<1 !s2-bob'],
])

t.test('RO4 the newest 32 withdrawals are kept, each with its first reason', async t => {
  const story = withdrawn()
  t.strictSame(story.actions, ['store', 'go-back'])
  t.strictSame(story.fails('s2', 'Again.').actions, ['store'])
  t.equal(story.record?.withdrawn[0]?.reason, 'It crashes.')
  for (let version = 3; version <= 40; version++) story.write(String(version)).fails()
  const { withdrawn: all } = story.record!
  t.equal(all.length, 32)
  t.strictSame(
    all.flatMap(({ write }) => write?.version ?? []),
    ['40', '39', '38', '37', '36'],
  )
})

expectAll('RO5 a retry ends a withdrawal, and so does a write that leaves no way back', [
  ['a retry', withdrawn().write('2', {}, true), '2<1'],
  ['a retry of another version', withdrawn().write('3').fails().write('3', {}, true), '3<1 !s2'],
  ['withdrawals are turned off', withdrawn().write('2', { 'withdraw-bad-versions': false }), '2<1'],
  ['no fallback period', withdrawn().write('2', { 'fallback-period-secs': 0 }), '2<1'],
])

expectAll('RO6 a deletion removes the record, and a new owner starts with an empty one', [
  ['a deletion', withdrawn().delete(), 'none'],
  ['the token is created again', good().delete().write('2').fails(), '2'],
  ['a deletion that the record missed', good().recording(false).delete().write('2'), '2'],
  ['a new owner', withdrawn().write('3', { owner: 'bob' }).fails(), '3'],
  [
    'the new owner keeps the version that serves',
    good().write('1', { owner: 'bob', editor: 'alice' }).write('2'),
    '2<1',
  ],
])

const OPEN = { authentication: 'disabled' }
expectAll('RO7 J15 only a candidate is withdrawn, for a good version that admits nobody else', [
  [
    'in the overtime of the probation',
    good()
      .write('2')
      .serves()
      .pass(PROBATION_MS + OVERTIME_MS - 1)
      .fails(),
    '2<1 !s2',
  ],
  [
    'after the probation',
    good()
      .write('2')
      .serves()
      .pass(PROBATION_MS + OVERTIME_MS)
      .fails(),
    '2<1',
  ],
  ['a year after the write', good().write('2').pass(3.2e10).fails(), '2<1 !s2'],
  ['the fallback never served', new Story().write('1').write('2').fails(), '2<1?'],
  ['fewer users', good().write('2', { 'permitted-user': 'bob' }).fails(), '2<1'],
  ['another user', good({ 'permitted-user': 'eve' }).write('2', { 'permitted-user': 'bob' }).fails(), '2<1'],
  ['more users', good({ 'permitted-user': 'bob' }).write('2').fails(), '2<1 !s2'],
  ['a login is required', good(OPEN).write('2').fails(), '2<1'],
  ['no login is required any more', good().write('2', OPEN).fails(), '2<1'],
])

const NO_FALLBACK = { 'fallback-period-secs': 0 }
const RECIPE = { ...NO_FALLBACK, 'max-instances': 1, 'stale-timeout-mins': 0 }
expectAll("RO8 the token's settings can forbid a withdrawal", [
  ['withdraw-bad-versions', good().write('2', { 'withdraw-bad-versions': false }).fails(), '2<1'],
  ['no fallback period', good().write('2', NO_FALLBACK).fails(), '2<1'],
  [
    'a split',
    good()
      .write('2', { ...NO_FALLBACK, ...split(10) })
      .fails(),
    '2<1 !s2',
  ],
  [
    'single-instance',
    good()
      .write('2', { ...NO_FALLBACK, 'single-instance': true })
      .fails(),
    '2<1 !s2',
  ],
  ['one instance without a fallback period', good().write('2', RECIPE).fails(), '2<1'],
])

const afterGap = good().recording(false)
for (const version of '2345678') afterGap.write(version)
expectAll('RO9 a record catches up with the writes that it has missed', [
  ['two writes in quick succession', good().recording(false).write('2').write('3'), '3<1'],
  ['a version under an earlier release', good().recording(false).write('2').pass(60_000).write('3'), '3<2'],
  ['a withdrawal by an earlier release', good().recording(false).write('2').fails().pass(60_000).write('3'), '3<1 !s2'],
  ['a retry', withdrawn().recording(false).write('2', {}, true), '2<1'],
  ['more writes than the history has', afterGap, '8<7'],
])

t.test('RO9 a record that is ahead of the token is used as it is', async t => {
  const story = withdrawn()
  const { token } = story
  story.write('3').token = token
  t.equal(story.read().record, story.record)
})

expectAll('RO10 a missing record is derived from the history, so that the same versions serve', [
  ['one version', old(), '1'],
  ['a split', old().write('2', split(10)).write('2', split(20)), '2<1'],
  ['a split with the version before it', old().write('2', split(10)).write('3', split(10)), '3<2'],
  ['two withdrawals', old().write('2').fails().write('3').fails(), '3<1 !s3 !s2'],
  ['a write ended the withdrawal', old().write('2').fails().write('2', MAINTENANCE), '2<1'],
])

t.test('RO10 a derived version is a candidate only if it was written recently', async t => {
  const story = old().write('2')
  t.equal(mayGoBack(story.read().record!, story.config, story.nowMs), true)
  story.pass(PROBATION_MS)
  t.equal(mayGoBack(story.read().record!, story.config, story.nowMs), false)
  story.record = story.read().record
  t.equal(story.recording(true).write('3').fails().text, '3<2 !s3')
})

t.test('RO11 a record is stored only if it says more than the token, and old routers get its withdrawals', async t => {
  t.strictSame(good().write('1', MAINTENANCE).actions, [])
  t.strictSame(old().write('2').pass(PROBATION_MS).read().actions, [])
  t.strictSame(good().write('2').actions, ['store'])
  t.strictSame(good().delete().actions, ['remove'])
  const story = withdrawn()
  const atMs = story.nowMs
  const version = tokenEtag(story.write('2', MAINTENANCE).token!)
  t.strictSame(projectWithdrawals(story.record), {
    withdrawals: [
      { token: 'app', version, serviceId: 's2', predecessorId: '', code: 'crash-loop', reason: 'It crashes.', atMs },
    ],
  })
  t.equal(projectWithdrawals(good().record), undefined)
})

t.test('RO12 only the fallback is started for requests; other versions must be healthy and not split', async t => {
  const { record } = good().write('2').write('3')
  const rows = [
    ['1', {}, false, true],
    ['2', {}, false, false],
    ['2', {}, true, true],
    ['2', split(10), true, false],
  ] as const
  for (const [version, more, isHealthy, expected] of rows)
    t.equal(mayStandIn(tokenOf({ ...BASE, version, ...more }), isHealthy, record), expected)
})

t.test('RO1 RO4 RO9 a good version can serve after any writes, whatever the length of the history', async t => {
  const version = fc.constantFrom('1', '2', '3', '4')
  const metadata = fc.constantFrom<JsonObject>({}, {}, MAINTENANCE, split(10), split(50), { editor: 'bob' })
  const step = fc.oneof(fc.tuple(version, metadata), fc.constantFrom('serves', 'fails', 'retry', 'wait'))
  const property = fc.property(fc.array(step, { minLength: 10, maxLength: 30 }), steps => {
    const stories = [0, 1, 5].map(length => new Story(length).write('1').serves())
    const served = new Set(['1'])
    let more: JsonObject = {}
    for (const next of steps) {
      if (Array.isArray(next)) more = next[1]
      for (const story of stories) {
        const before = story.record
        if (Array.isArray(next)) story.write(...next)
        else if (next === 'retry') story.write(story.token!.version!, more, true)
        else if (next === 'wait') story.pass(PROBATION_MS)
        else story[next as 'serves' | 'fails']()
        // A router whose record is one write behind must compute what the leader has computed.
        const lagging = Object.assign(new Story(), story, { record: before })
        if (next !== 'serves' && next !== 'fails' && lagging.text !== story.text) return false
      }
      const { latest, fallback, withdrawn } = stories[0]!.record!
      if (next === 'serves') served.add(latest.token.version!)
      const isUsable = (one: RolloutRecord['latest'] | undefined): boolean =>
        one?.isGood === true && served.has(one.token.version!) && !withdrawn.some(({ key }) => key === one.key)
      if (!isUsable(latest) && !isUsable(fallback)) return false
      if (new Set(stories.map(({ text }) => text)).size > 1) return false
    }
    return true
  })
  await t.resolves(fc.assert(property, { seed: 20_261_226, numRuns: process.env.TEST_LONG ? 2_000 : 25 }))
})

t.test('RO20 a rollback skips the versions that have failed to start and have never served', async t => {
  const viewer = { requester: 'alice', entitlements: createSimpleEntitlements() }
  const notStarting = (story: Story) => story.step({ kind: 'not-starting', etag: tokenEtag(story.token!) })
  const targetOf = ({ token, record, config }: Story, to?: string) => {
    const plan = planRollback({ token: 'app', latest: token!, rollout: record, to, viewer, config })
    return plan.ok ? plan.value['version'] : plan.error.status
  }
  const failed = notStarting(good().write('2')).write('3').serves().pass(PROBATION_MS).step()
  t.strictSame([targetOf(failed), targetOf(failed, '2'), failed.actions], ['1', '2', ['store']])
  t.equal(targetOf(good().write('2').write('3')), '2', 'a version that was never tried has not failed')
  t.equal(targetOf(notStarting(good().write('2')).serves().write('3')), '2', 'it has started after all')
  t.equal(targetOf(notStarting(good()).write('2')), '1', 'it had served before')
  t.equal(targetOf(notStarting(new Story().write('1')).write('2')), 409)
})

/** Writes the versions in turn, each of which serves. Returns the positions of those that count as rolled back at the end. */
function findRolledBack(writes: readonly (string | readonly [string, JsonObject])[], story = new Story()): number[] {
  const etags = writes.map(write => {
    const [version, more] = typeof write === 'string' ? [write] : write
    return tokenEtag(story.write(version, more).serves().token!)
  })
  return etags.flatMap((version, index) => (isRolledBack([{ token: 'app', version }], () => story.record) ? index : []))
}

t.test('RB1 a write that returns to an earlier description leaves the writes since then', async t => {
  t.strictSame(findRolledBack(['1', '2', '1']), [1])
  t.strictSame(findRolledBack(['0', '1', '2', '3', '1']), [2, 3])
  const [open, closed] = [{ 'permitted-user': '*' }, { 'permitted-user': 'bob' }]
  t.strictSame(
    findRolledBack([
      ['1', open],
      ['2', closed],
      ['1', closed],
    ]),
    [1],
    'with the present access',
  )
  t.strictSame(findRolledBack(['1', '2', '1', '2']), [0, 1, 2], 'the newest write of a version decides')
  const steps = [10, 20, 30, 40, 50, 60, 70].map(percent => ['2', split(percent)] as const)
  t.strictSame(findRolledBack(['1', ...steps, '1']), [1, 2, 3, 4, 5, 6, 7], 'the fallback has left the history')
})

t.test('RB2 other writes leave nothing, and the record outlasts the history', async t => {
  t.strictSame(findRolledBack(['1', '2', ['2', MAINTENANCE], '2', '3']), [])
  t.strictSame(findRolledBack(['1', '2', '1', ['1', MAINTENANCE], '1', '3', '4'], new Story(1)), [1])
  const story = new Story()
  for (let count = 0; count < 40; count++) story.write(String(count % 2)).serves()
  t.equal(story.record?.rolledBack?.length, 32)
})

t.test('RB3 a version that still gets requests does not count as rolled back', async t => {
  t.strictSame(findRolledBack(['1', '2', ['1', split(10)]]), [])
  const story = new Story().write('1').serves().write('2').serves()
  const left = [{ token: 'app', version: tokenEtag(story.token!) }]
  story.write('1')
  t.ok(isRolledBack(left, () => story.record))
  story.fails()
  t.notOk(isRolledBack(left, () => story.record))
})

const STICKY = { affinity: 'cookie' }

/** Returns whether a session can reach version 1 after it has served and `later` has happened. */
function reachesFirst(later: (story: Story) => Story): boolean {
  const story = new Story(1).write('1', STICKY).serves()
  const etag = tokenEtag(story.token!)
  const { config, token, record } = later(story)
  const core = { ...BASE, ...STICKY, version: '1' } as ServiceDescription
  return maySessionsReach({ core, effective: mergeDefaults(core, config), etag, latest: token!, record, config })
}

t.test('RB4 sessions reach a version in the history or the fallback, if it has the affinity that serves', async t => {
  const rows: readonly (readonly [string, (story: Story) => Story, boolean])[] = [
    ['in the history', one => one.write('2', STICKY).serves(), true],
    ['beyond it', one => one.write('2', STICKY).serves().write('3', STICKY).serves(), false],
    ['the fallback', one => one.write('2', STICKY).write('3', STICKY), true],
    [
      'a write of the same parameters',
      one =>
        one
          .write('1', { ...STICKY, ...MAINTENANCE })
          .write('2', STICKY)
          .serves(),
      true,
    ],
    ['another affinity serves', one => one.write('2', { affinity: 'header:room' }).serves(), false],
    ['none serves', one => one.write('2').serves(), false],
    ['none will serve', one => one.write('2'), true],
    ['none serves a share', one => one.write('2', split(10)).serves(), true],
  ]
  for (const [name, later, expected] of rows) t.equal(reachesFirst(later), expected, name)
})

t.test('RO20 a version that has served is not marked when it fails to start with other secrets', async t => {
  const story = good()
  const previous = story.token!
  story.token = { ...previous, 'secrets-id': 'new', 'last-update-time': ++story.nowMs, previous }
  const { record } = story.step()
  t.match(record, { latest: { isGood: false }, fallback: { isGood: true } })
  t.equal(story.step({ kind: 'not-starting', etag: tokenEtag(story.token) }).record?.failedStarts, undefined)
})
