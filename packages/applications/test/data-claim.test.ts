import { decideDataClaim } from '@waiter/applications'
import { dataKeyOf, nameDataDirectory, parseDataRecord } from '@waiter/services'
import t from 'tap'

const claim = { token: 'shop', owner: 'alice', user: 'alice' }
const token = { owner: 'alice', 'data-directory': true }
const created = { ...claim, state: 'created', host: 'a', name: 'shop-1', 'created-at': 0 }
const planned = { ...created, state: 'planned' }

t.test('a claim is granted, refused, or leads to a new record', async t => {
  const cases = [
    ['the first start', {}, /^plan b$/],
    ['a created directory stays on its host', { record: created }, /^granted$/],
    ['a planned directory may move', { record: planned }, /^plan b$/],
    ['a planned directory may stay', { record: planned, chooseHost: (host: string) => host }, /^granted$/],
    ['a planned directory may change its user', { record: { ...planned, host: 'b', user: 'typo' } }, /^plan b$/],
    ['another user', { record: { ...created, user: 'bob' } }, /belongs to the run-as-user bob, not to alice/],
    ['a removal', { record: { ...created, state: 'removing' } }, /being removed/],
    ['a deleted token', { record: created, token: { ...token, deleted: true } }, /gets no data directory/],
    ['a new owner', { record: created, token: { ...token, owner: 'bob' } }, /gets no data directory/],
    ['an old version keeps its directory', { record: created, token: { owner: 'alice' } }, /^granted$/],
    ['an old version creates none', { token: { owner: 'alice' } }, /gets no data directory/],
    ['the limit', { countDirectories: () => 1_000 }, /which is the limit/],
  ] as const
  for (const [title, input, wanted] of cases) {
    const decision = decideDataClaim({ claim, token, countDirectories: () => 0, chooseHost: () => 'b', ...input })
    t.match(decision.problem?.message ?? `${decision.kind} ${decision.host ?? ''}`.trim(), wanted, title)
  }
})

t.test('every token name gives a directory name that stays inside the folder', async t => {
  for (const name of ['shop', '..', '-rf', '$a@b', 'x'.repeat(300)])
    t.ok(parseDataRecord(JSON.stringify({ name: nameDataDirectory(name, '0123456789ab') })), name)
  for (const name of ['', '..', 'a/../..', undefined]) t.throws(() => parseDataRecord(JSON.stringify({ name })))
  t.not(dataKeyOf({ token: 'a', owner: 'bc' }), dataKeyOf({ token: 'ab', owner: 'c' }))
})
