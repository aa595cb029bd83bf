import {
  asFormer,
  forgetEarlierFiles,
  isLeftBehind,
  isOfEarlierToken,
  noteGrant,
  planDataRestore,
  planTakeOver,
  readFormerName,
  startsAfresh,
} from '@waiter/applications'
import type { DataRecord, TokenRecord } from '@waiter/services'
import t from 'tap'

const chosen = { 'data-directory': true, keep: ['shop.db'] }
const system = { owner: 'alice', cluster: 'a', root: 'a', 'last-update-time': 0, 'last-update-user': 'alice' }
const automatic: TokenRecord = { ...system, ...chosen, 'automatic-keys': chosen }
const asking: TokenRecord = { ...automatic, keep: ['shop.db', 'notes'] }
const use = { keep: ['shop.db'], isSingle: false }
const place = { token: 'my-shop', owner: 'alice', user: 'alice', host: 'a', 'created-at': 0 }
const first: DataRecord = { ...place, state: 'created', name: 'my-shop-1a', automatic: use }
const second: DataRecord = { ...first, name: 'my-shop-2b' }
const names = (records: readonly DataRecord[] = []) => records.map(({ token, name }) => `${token}=${name}`)

t.test('a directory is automatic until the owner asks for it or for a path in it', async t => {
  const planned: DataRecord = { ...place, state: 'planned', name: 'my-shop-1a' }
  const cases: readonly [string, DataRecord, TokenRecord, boolean][] = [
    ['a new directory', planned, automatic, true],
    ['a later start', first, automatic, true],
    ['after versions without a directory', planned, { ...automatic, previous: system }, true],
    ['after a deleted token that asked', planned, { ...automatic, previous: { ...asking, deleted: true } }, true],
    ['a path of the owner', first, asking, false],
    ['a path of the owner in an earlier version', first, { ...automatic, previous: asking }, false],
    ['a token of 0.5.0', planned, { ...system, ...chosen }, false],
    ['a directory that was asked for once', { ...first, automatic: undefined }, automatic, false],
    ['a claim on Kubernetes', { ...planned, host: 'kubernetes/default' }, automatic, false],
  ]
  for (const [title, record, token, isAutomatic] of cases)
    t.strictSame(noteGrant(record, token).automatic, isAutomatic ? use : undefined, title)
})

t.test('only an automatic directory is left behind, and only by a new token that asks for none', async t => {
  const deleted = { ...automatic, deleted: true }
  t.ok(isLeftBehind(first, deleted, automatic))
  t.ok(isLeftBehind(first, undefined, {}), 'the earlier token was erased')
  t.notOk(isLeftBehind(first, automatic, automatic), 'the token is not new')
  t.notOk(isLeftBehind(first, deleted, { 'data-directory': true }), 'the new token asks')
  t.notOk(isLeftBehind(first, { ...asking, deleted: true }, automatic), 'the owner asked after the last start')
  t.notOk(isLeftBehind({ ...first, automatic: undefined }, deleted, automatic))
  t.notOk(isLeftBehind({ ...first, state: 'removing' }, deleted, automatic))
})

t.test('the files that a deleted token has left beside its code do not count for a new one', async t => {
  const deleted = { ...system, 'auto-keep': true, deleted: true }
  t.ok(startsAfresh(undefined, deleted, automatic))
  t.notOk(startsAfresh(undefined, deleted, asking), 'the owner asks for them')
  t.notOk(startsAfresh(first, deleted, automatic), 'the directory is inherited')
  t.notOk(startsAfresh(undefined, { ...deleted, 'auto-keep': false }, automatic))
  const tenant = { token: 'my-shop', user: 'alice' }
  const earlier = { ...tenant, taken: [{ path: 'uploads', copy: 'a', newest: true }], chosen: ['a'] }
  const notes = forgetEarlierFiles(earlier, {}, 10)
  t.strictSame(JSON.parse(JSON.stringify(notes)), { ...tenant, since: 10 })
  t.strictSame(forgetEarlierFiles(earlier, automatic, 10).chosen, ['none'], 'a path that is kept from the start')
  const token = { ...system, release: 'new', previous: { ...deleted, release: 'old' } } as TokenRecord
  t.ok(isOfEarlierToken({ changedAtMs: 9, release: 'old' }, notes, token))
  t.notOk(isOfEarlierToken({ changedAtMs: 11, release: 'old' }, notes, token))
  t.notOk(isOfEarlierToken({ changedAtMs: 9, release: 'new' }, notes, token), 'the new token runs in that directory')
  t.notOk(isOfEarlierToken({ changedAtMs: 9, release: 'old' }, tenant, token))
})

t.test('a former directory has a name that no token can have, and that outlasts the sealing for an image', async t => {
  const { token } = asFormer(first)
  t.strictSame([token, readFormerName(token), readFormerName('my-shop')], ['my-shop:1a', 'my-shop', undefined])
  t.equal(asFormer({ ...first, name: 'my-shop-1a.kept' }).token, token)
})

t.test('a take-over loses neither directory', async t => {
  const move = planTakeOver(asFormer(first), second)
  t.strictSame(names(move?.removed), ['my-shop:1a=my-shop-1a'])
  t.strictSame(names(move?.stored), ['my-shop=my-shop-1a', 'my-shop:2b=my-shop-2b'])
  t.strictSame([move?.stored[0]?.isSwapped, noteGrant(move!.stored[0]!, automatic).isSwapped], [true, undefined])
  t.equal(planTakeOver(asFormer(first), { ...second, state: 'planned' })?.stored.length, 1)
  t.equal(planTakeOver(asFormer(first), { ...second, state: 'removing' }), undefined)
  t.equal(planTakeOver(asFormer(first), { ...second, host: 'kubernetes/default' }), undefined)
  t.equal(planTakeOver(asFormer({ ...first, state: 'removing' }), second), undefined)
})

t.test('a restore returns a directory to its token, and never gives a directory two records', async t => {
  const plan = (saved: DataRecord[], present: DataRecord[]) => {
    const { stored, known } = planDataRestore(saved, present)
    return [names(stored), known.length]
  }
  const swapped = ['my-shop=my-shop-1a', 'my-shop:2b=my-shop-2b']
  t.strictSame(plan([first], [first]), [[], 0])
  t.strictSame(plan([first], [second]), [[], 0], 'the directory was removed')
  t.strictSame(plan([first], [asFormer(first)]), [['my-shop=my-shop-1a'], 1])
  t.strictSame(plan([first], [asFormer(first), second]), [swapped, 1])
  t.strictSame(plan([first, asFormer(second)], [asFormer(first), second]), [swapped, 2])
  t.strictSame(plan([asFormer(first)], [first]), [[], 1], 'the directory was taken over since')
  t.strictSame(plan([first], [asFormer({ ...first, state: 'removing' })]), [[], 1])
})
