import {
  computeStaleness,
  nextRollout,
  renderReference,
  type ServiceReference,
  type TokenRecord,
  tokenEtag,
  type Withdrawal,
  type WithdrawalRecord,
} from '@waiter/services'
import * as fc from 'fast-check'
import t from 'tap'
import { ReferenceHistory } from '../src/versions/reference-history.ts'
import { complete, config, record } from './fixtures.ts'

const KEEP_MS = 300_000 + 15 * 60_000

/** Versions of one token, oldest first, each with the whole past before it. */
function versions(...changes: readonly Partial<TokenRecord>[]): TokenRecord[] {
  const made: TokenRecord[] = []
  for (const change of changes) {
    const previous = made.at(-1)
    made.push(
      record({ ...complete, 'last-update-time': 1_000 * (made.length + 1), ...change, ...(previous && { previous }) }),
    )
  }
  return made
}
const ref = (token: string, version: TokenRecord): ServiceReference => ({
  sources: [{ token, version: tokenEtag(version) }],
})
const withdrawal = (fields: Partial<Withdrawal>): Withdrawal => ({
  token: 'app',
  version: 'v',
  serviceId: 'new',
  predecessorId: 'old',
  code: 'latency',
  reason: 'slow',
  atMs: 77,
  ...fields,
})

function staleness(
  references: readonly ServiceReference[],
  tokens: Record<string, TokenRecord | undefined>,
  more: { serviceId?: string; withdrawals?: WithdrawalRecord } = {},
) {
  return computeStaleness({
    serviceId: more.serviceId ?? 'old',
    references,
    findToken: name => tokens[name],
    findRollout: name =>
      nextRollout({ record: undefined, token: tokens[name], withdrawals: more.withdrawals, config, nowMs: 0 }).record,
    config,
  })
}

t.test('S1 a service without references, or described by headers, is not stale', async t => {
  const [one, two] = versions({ version: '1' }, { version: '2' }) as [TokenRecord, TokenRecord]
  t.equal(staleness([], { app: two }), undefined)
  t.equal(staleness([{ sources: [] }, ref('app', one)], { app: two }), undefined)
})

t.test('S2 a service is stale once all tokens of all its references have changed', async t => {
  const [one, two] = versions({ version: '1' }, { version: '2' }) as [TokenRecord, TokenRecord]
  t.ok(staleness([ref('app', one)], { app: two }))
  t.equal(staleness([ref('app', two)], { app: two }), undefined)
  t.equal(staleness([ref('app', one), ref('other', one)], { app: two, other: one }), undefined, 'another still leads')
  const both = { sources: [...ref('app', one).sources, ...ref('other', one).sources] }
  t.equal(staleness([both], { app: two, other: one }), undefined, 'one of two has moved on')
  t.ok(staleness([both], { app: two, other: two }))
})

t.test('S3 deleted tokens and raw ids do not keep a service current; an unchanged description does', async t => {
  const [one, two, same] = versions(
    { version: '1' },
    { version: '1', deleted: true },
    { version: '1', owner: 'bob', 'fallback-period-secs': 7 },
  ) as [TokenRecord, TokenRecord, TokenRecord]
  t.match(staleness([ref('app', one)], { app: two }), { sinceMs: 2_000 })
  t.match(staleness([ref('app', one)], { app: undefined }), { sinceMs: undefined }, 'gone for good')
  t.ok(staleness([{ sources: [{ token: '^SERVICE-ID#old', version: 'x' }] }], {}))
  const { previous: _, ...first } = one
  t.equal(staleness([ref('app', first as TokenRecord)], { app: { ...same, previous: first } }), undefined)
})

t.test('S4 staleness begins when the last reference ends', async t => {
  const past = versions({ version: '1' }, { version: '2' }, { version: '3' })
  const [one, two, three] = past as [TokenRecord, TokenRecord, TokenRecord]
  t.equal(staleness([ref('app', one)], { app: three })?.sinceMs, 2_000)
  t.equal(staleness([ref('app', one), ref('app', two)], { app: three })?.sinceMs, 3_000)
  t.equal(staleness([{ sources: [{ token: 'app', version: 'E-older' }] }], { app: three })?.sinceMs, 3_000)
})

t.test("S5 a stale service is kept for the token's current fallback period and stale timeout", async t => {
  const [one, two] = versions(
    { version: '1' },
    { version: '2', 'fallback-period-secs': 10, 'stale-timeout-mins': 1 },
  ) as [TokenRecord, TokenRecord]
  t.equal(staleness([ref('app', one)], { app: two })?.keepMs, 70_000)
  t.equal(staleness([ref('app', one), ref('other', one)], { app: two, other: undefined })?.keepMs, KEEP_MS)
})

t.test('S6 a withdrawn version is stale, and its fallback is not', async t => {
  const [one, two, three] = versions({ version: '1' }, { version: '2' }, { version: '3' }) as [
    TokenRecord,
    TokenRecord,
    TokenRecord,
  ]
  const withdrawals = { withdrawals: [withdrawal({ version: tokenEtag(two) })] }
  t.equal(staleness([ref('app', one)], { app: two }, { withdrawals }), undefined)
  t.equal(staleness([ref('app', two)], { app: two }, { withdrawals, serviceId: 'new' })?.sinceMs, 77)
  t.equal(staleness([ref('app', two)], { app: two }, { withdrawals, serviceId: 'other' }), undefined)
  t.equal(staleness([ref('app', one)], { app: three }, { withdrawals })?.sinceMs, 3_000, 'until something newer comes')
})

t.test('S5 a release step prolongs the life of the fallback, but not of a withdrawn version', async t => {
  const [one, two] = versions({ version: '1' }, { version: '2', 'release-cmd': 'go' }) as [TokenRecord, TokenRecord]
  const withdrawals = { withdrawals: [withdrawal({ version: tokenEtag(two) })] }
  t.equal(staleness([ref('app', one)], { app: two })?.keepMs, KEEP_MS + 3_600_000)
  t.equal(staleness([ref('app', two)], { app: two }, { withdrawals, serviceId: 'new' })?.keepMs, KEEP_MS)
})

t.test('S6 a retried version replaces its fallback', async t => {
  const [one, two, again, owned] = versions(
    { version: '1' },
    { version: '2' },
    { version: '2', 'fallback-period-secs': 7 },
    { version: '2', owner: 'bob' },
  ) as [TokenRecord, TokenRecord, TokenRecord, TokenRecord]
  const withdrawn = (...records: TokenRecord[]) => ({
    withdrawals: { withdrawals: records.map(record => withdrawal({ version: tokenEtag(record) })) },
  })
  t.equal(staleness([ref('app', one)], { app: again }, withdrawn(two))?.sinceMs, 3_000)
  t.equal(staleness([ref('app', one)], { app: again }, withdrawn(two, again)), undefined, 'withdrawn again')
  t.equal(staleness([ref('app', one)], { app: again }, withdrawn(again)), undefined)
  t.equal(staleness([ref('app', one)], { app: owned }, withdrawn(again))?.sinceMs, 2_000, 'a new owner has no fallback')
})

t.test('S7 the version that gets the rest of a split is not stale', async t => {
  const split = (percent: number) => ({ 'traffic-split': { percent } })
  const [zero, one, two, three] = versions(
    { version: '0' },
    { version: '1' },
    { version: '2', ...split(10) },
    { version: '2', ...split(50) },
  ) as [TokenRecord, TokenRecord, TokenRecord, TokenRecord]
  t.equal(staleness([ref('app', one)], { app: two }), undefined)
  t.equal(staleness([ref('app', one)], { app: three }), undefined, 'whatever was written of the new version since')
  t.equal(staleness([ref('app', zero)], { app: three })?.sinceMs, 2_000)
  t.ok(staleness([ref('app', one)], { app: { ...three, ...split(100) } }))
})

t.test('S9 a service that only a deleted token referred to is not kept', async t => {
  const [one, gone] = versions({ version: '1' }, { version: '1', deleted: true }) as [TokenRecord, TokenRecord]
  const [, two] = versions({ version: '1' }, { version: '2' }) as [TokenRecord, TokenRecord]
  t.strictSame(staleness([ref('app', one)], { app: gone }), { sinceMs: 2_000, keepMs: 0 })
  const both = { sources: [...ref('app', one).sources, ...ref('other', one).sources] }
  t.equal(staleness([both], { app: gone, other: two })?.keepMs, 0, 'both names are needed')
  t.equal(staleness([ref('app', one), ref('other', one)], { app: gone, other: two })?.keepMs, KEEP_MS)
  t.equal(staleness([ref('app', one), ref('other', one)], { app: gone, other: one }), undefined, 'another leads there')
})

t.test('S8 a stale service stays stale after further writes', async t => {
  const write = fc.record({
    version: fc.constantFrom('2', '3', '4'),
    cpus: fc.constantFrom(1, 2),
    owner: fc.constantFrom('alice', 'bob'),
  })
  await fc.assert(
    fc.property(fc.array(write, { minLength: 1, maxLength: 4 }), fc.integer({ min: 0, max: 1 }), (writes, extra) => {
      const all = versions({ version: '1' }, ...writes)
      const references = [
        ref('app', all[0]!),
        ...(extra === 0 ? [] : [{ sources: [{ token: 'gone', version: 'E-1' }] }]),
      ]
      let sinceMs = 0
      for (const latest of all.slice(1)) {
        const stale = staleness(references, { app: latest })
        t.ok(stale)
        if (stale?.sinceMs !== undefined) {
          t.ok(stale.sinceMs >= sinceMs, 'time does not go back')
          sinceMs = stale.sinceMs
        }
      }
    }),
    { seed: 20_260_102, numRuns: 300 },
  )
})

t.test('renders references', async t => {
  t.strictSame(renderReference({ sources: [] }), {})
  const sources = [{ token: 'app', version: 'E-1' }]
  t.strictSame(renderReference({ sources }), { token: { sources } })
})

t.test('the history of references is limited for each service and in total', async t => {
  const history = new ReferenceHistory()
  const sets = Array.from({ length: 101 }, (_, index) => [{ token: 'app', version: `E-${index}` }])
  for (let index = 0; index < 100; index++) history.add(`s${index}`, sets)
  history.add('s0', sets.slice(-1))
  history.add('new', [[]])
  t.strictSame(history.find('s0'), sets.slice(1))
  t.strictSame(history.find('s1'), [], 'the least recently updated service is forgotten')
  t.strictSame([history.take('new'), history.find('new')], [[[]], []])
})
