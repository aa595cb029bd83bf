import { endTag, setTag, type TagWish, type TokenRecord, tagsOf } from '@waiter/services'
import {
  addUses,
  callersOfTag,
  callersOfVersion,
  type NamedUse,
  planExpiry,
  readUseRecord,
  USE_LIMITS,
  type UseRecord,
  warnOfCallers,
} from '@waiter/services/use'
import t from 'tap'
import { complete, config, posted } from './fixtures.ts'

const DAY = 86_400_000
const NOW = 1_800_000_000_000

const write = (existing: TokenRecord | undefined, version: string): TokenRecord =>
  posted({ token: 'shop', existing, body: { ...complete, version }, nowMs: NOW + Number(version) }).record

function tag(record: TokenRecord, wish: TagWish): TokenRecord {
  const input = { token: 'shop', record, rollout: undefined, config, user: 'alice', nowMs: NOW }
  const tagged = setTag(wish, { ...input, findHostHolder: () => undefined })
  if (!tagged.ok) throw new Error(tagged.error.message)
  return tagged.value
}

const shop = write(tag(tag(write(undefined, '1'), { name: 'v1' }), { name: 'stable' }), '2')
const [stable, v1] = tagsOf(shop)
const { id } = v1!
const EMPTY = readUseRecord(undefined, shop.owner)
const by = (user: string, atMs = NOW) => ({ user, address: '10.0.0.7', agent: 'curl', atMs })
const noted = (...notes: NamedUse[]): UseRecord => addUses(EMPTY, notes, shop)

t.test('a record keeps the newest callers, whatever the order and the repeats of the notes', async t => {
  const notes = [1, 2, 3, 4, 5, 6, 7].map(n => ({ id, tag: 'v1', callers: [by(`user-${n % 6}`, n)] }))
  const record = noted(...notes)
  t.strictSame(addUses(noted(...notes.toReversed()), notes.slice(2), shop), record)
  t.strictSame(callersOfVersion(record, id), [
    by('user-1', 7),
    by('user-0', 6),
    ...[5, 4, 3].map(n => by(`user-${n}`, n)),
  ])
})

t.test('a full record keeps the last request of a tag', async t => {
  const others = Array.from({ length: 100 }, (_, n) => ({ id: `other-${n}`, callers: [by('owner', NOW + n)] }))
  const record = noted({ id, tag: 'v1', callers: [by('billing', 1)] }, ...others)
  t.equal(record.uses.length, USE_LIMITS.uses)
  t.strictSame(callersOfTag(record, v1!), [by('billing', 1)])
  t.strictSame(callersOfVersion(record, 'other-99'), [by('owner', NOW + 99)])
})

t.test('a request to the id counts for all tags of the version, and one to a tag only for that', async t => {
  const record = noted({ id, tag: 'v1', callers: [by('of-tag', 2)] }, { id, callers: [by('of-id', 1)] })
  t.strictSame(callersOfTag(record, v1!), [by('of-tag', 2), by('of-id', 1)])
  t.strictSame(callersOfTag(record, stable!), [by('of-id', 1)])
})

t.test("another owner's record and a damaged one count as empty", async t => {
  const text = JSON.stringify(noted({ id, callers: [by('billing')] }))
  t.equal(readUseRecord(text, shop.owner).uses.length, 1)
  for (const other of [
    text.replace(shop.owner, 'heir'),
    '{',
    'null',
    JSON.stringify({ ...EMPTY, uses: [{ callers: [] }] }),
  ])
    t.strictSame(readUseRecord(other, shop.owner), EMPTY, other)
})

t.test('a change warns if callers of the last week lose their version', async t => {
  const without = (record: TokenRecord, name: string) => endTag(record, { name, time: NOW, cause: 'removed' })!
  const before = without(shop, 'stable')
  const use = noted({ id, tag: 'v1', callers: [by('billing')] })
  const warn = (after: TokenRecord, nowMs = NOW + 7 * DAY, from = before): string =>
    warnOfCallers({ token: 'shop', name: 'v1', before: from, after }, use, nowMs).join()
  t.equal(
    warn(without(before, 'v1')),
    'The tag v1 is in use: its last request came at 2027-01-15T08:00:00.000Z, from billing. Its callers get 404 from now on. ' +
      `To give them their version back: waiter tag set shop v1 ${id}`,
  )
  t.match(warn(tag(before, { name: 'v1', version: '2' })), 'Its callers get another version')
  t.match(warn(tag(before, { name: 'v1', isOpen: false })), /only those who manage the token may call it\.$/)
  t.equal(warn(tag(shop, { name: 'v1', isOpen: false }), NOW, shop), '', 'another tag keeps the version open')
  t.equal(warn(tag(before, { name: 'v1', expiresAfterHours: 1 })), '')
  t.equal(warn(without(before, 'v1'), NOW + 8 * DAY), '')
})

t.test('neither a jump of the clock nor a leader that stood still ends a tag', async t => {
  const record = tag(shop, { name: 'v1', expiresAfterHours: 1 })
  const plan = (quietMs: number, watchedMs: number) => {
    const use = { ...EMPTY, quiet: [{ name: 'v1', sinceMs: NOW, quietMs }] }
    const { ending, quiet } = planExpiry({ record, use, watchedMs, wallMs: NOW + DAY, hasOpenRequests: () => false })
    return ending.length > 0 ? 'ends' : quiet[0]?.quietMs
  }
  t.strictSame([plan(0, 1_000), plan(0, DAY), plan(3_899_000, 1_000)], [1_000, 390_000, 'ends'])
})
