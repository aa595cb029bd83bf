import { type TokenRecord, tokenEtag } from '@waiter/services'
import { findStore } from '@waiter/services/data'
import t from 'tap'
import { chooseCopy } from '../src/data/choose-copy.ts'
import { findMention, judgeStore, type StoreSigns } from '../src/data/judge-store.ts'
import { type AmendmentInput, listAmendedEtags, planAmendment } from '../src/data/plan-amendment.ts'
import type { NoticedPlace } from '../src/data/temporary-files.ts'

t.test('a store is a database, or a file that is rewritten or about to be', async t => {
  const NONE = { isDatabase: false, isRewritten: false, isModified: false, mention: 'none' } as const
  const rows: readonly (readonly [string, Partial<StoreSigns>, string | undefined])[] = [
    ['shop.db', {}, 'database'],
    ['state.bin', { isDatabase: true }, 'database'],
    ['scores.bin', { isRewritten: true }, 'store'],
    ['log.jsonl', { isRewritten: true }, 'store'],
    ['log.jsonl', { isModified: true, mention: 'names' }, undefined],
    ['guests.txt', { isModified: true, mention: 'appends' }, undefined],
    ['todos.json', { mention: 'names' }, 'store'],
    ['users/ann.json', { isModified: true }, 'store'],
    ['orders/1699.json', {}, undefined],
    ['uploads/x.db', { isDatabase: true }, undefined],
    ['uploads/large.csv', { isModified: true }, undefined],
    ['uploads/index.json', { mention: 'names' }, 'store'],
    ['uploads/list', { isRewritten: true }, 'store'],
    ['uploads/avatar.png', { isRewritten: true }, undefined],
  ]
  for (const [path, signs, expected] of rows)
    t.equal(judgeStore({ ...NONE, path, ...signs }), expected, `${path} ${JSON.stringify(signs)}`)
})

t.test('code mentions a file by its whole name, and may be seen to append to it', async t => {
  for (const [text, expected] of [
    ["fs.writeFileSync('data/a.txt', x)", 'names'],
    ["fs.appendFileSync('b.txt', x); fs.writeFileSync('a.txt', x)", 'names'],
    ["fs.appendFileSync(join(dir, 'a.txt'), x)", 'appends'],
    ["open('a.txt', 'a')", 'appends'],
    ["file_put_contents('a.txt', $x, FILE_APPEND);", 'appends'],
    ["read('data.txt')", 'none'],
  ] as const)
    t.equal(findMention('data/a.txt', text), expected, text)
})

const TOKEN = { owner: 'ann', release: 'r2', 'auto-keep': true, previous: { release: 'r1' } } as TokenRecord
const place = (path: string, more: Partial<NoticedPlace> = {}): NoticedPlace => ({
  path,
  files: [path === 'HOME' ? '~/a' : `${path}/a`],
  when: 'serving',
  source: 'r2',
  host: 'a',
  'seen-at': 1,
  ...more,
})
const plan = (places: readonly NoticedPlace[], input: Partial<AmendmentInput> = {}, keys = {}, notes = {}) =>
  planAmendment({
    token: { ...TOKEN, ...keys },
    notes: { token: 't', user: 'u', places, ...notes },
    instances: ['a'],
    nowMs: 2,
    ...input,
  })

t.test('the leader keeps a path only when an instance would miss its data', async t => {
  const [idle, old, start] = [{ instances: [] }, { source: 'r1' }, { when: 'start', source: 'r1' } as const]
  const rows: readonly (readonly [string, Parameters<typeof plan>, string | undefined])[] = [
    ['the writer still runs', [[place('up')]], undefined],
    ['it sleeps', [[place('up')], idle], 'up'],
    ['an earlier release has written', [[place('up', old)]], 'up'],
    ['a second instance shares the directory', [[place('up')], { grows: 'here' }], undefined],
    ['a second instance may go elsewhere', [[place('up')], { grows: 'anywhere' }], 'up'],
    ['an instance runs elsewhere', [[place('up')], { instances: ['a', 'b'] }], 'up'],
    ['a second instance would get its own HOME', [[place('HOME')], { grows: 'here' }], 'HOME'],
    ['the instance with the HOME has ended', [[place('HOME', { isEnded: true })]], 'HOME'],
    ['a start has written in HOME', [[place('HOME', start)], idle], undefined],
    ['the start of this release has written', [[place('key', { when: 'start' })], idle], undefined],
    ['the start of an earlier release has written', [[place('key', start)], idle], 'key'],
    ['each host writes at its start', [[place('map', start), place('map', { ...start, host: 'b' })], idle], undefined],
    ['each start writes', [[place('map', { ...old, when: 'each-start' })], idle], undefined],
    ['two hosts have data', [[place('up'), place('up', { host: 'b' })], idle], undefined],
    ['the data directory is elsewhere', [[place('up', { ...old, host: 'b' })], { dataHost: 'a' }], undefined],
    ['another host has left other files', [[place('up', old), place('x', { host: 'b' })], { dataHost: 'a' }], 'up'],
    ['another host has left this path', [[place('up', old), place('up', { host: 'b' })], { dataHost: 'a' }], undefined],
    ['a host of 0.6.0 has looked', [[place('up', { when: undefined })], idle], undefined],
    ['a host of 0.6.0 has data too', [[place('up'), place('up', { host: 'b', when: undefined })], idle], undefined],
    ['this host has noted more under 0.6.0', [[place('up'), place('x', { when: undefined })], idle], 'up'],
    ['a restart finds a HOME, and an instance runs', [[place('HOME', { source: undefined, host: 'b' })]], undefined],
    ['a restart finds a HOME, and nothing runs', [[place('HOME', { source: undefined })], idle], 'HOME'],
    ['the owner wants nothing kept', [[place('up')], idle, { keep: [] }], undefined],
    ['the owner has stopped keeping it', [[place('up')], idle, {}, { taken: [{ path: 'up' }] }], undefined],
  ]
  for (const [name, input, expected] of rows) t.equal(plan(...input)?.paths.join(), expected, name)
})

t.test('a store limits a running version without a new one, unless the owner asks for several instances', async t => {
  const places = [place('data', { holds: 'store' })]
  const { token } = plan(places, { grows: 'anywhere' })!
  t.strictSame([findStore(token), tokenEtag(token)], ['data/a', tokenEtag(TOKEN)])
  t.equal(plan(places, { token }), undefined)
  for (const keys of [{ 'min-instances': 2 }, { 'single-instance': false }])
    t.equal(findStore({ ...token, ...keys }), undefined)
  const amended = plan(places, { token, instances: [] })!.token
  t.has(amended, { keep: ['data'], 'single-instance': true, 'fixed-directory': true, previous: { release: 'r1' } })
  t.strictSame(listAmendedEtags(amended), [tokenEtag(TOKEN)])
})

t.test('a path that only starts write gets no fixed directory, unless its name promises data', async t => {
  const isFixed = (places: readonly NoticedPlace[], keys = {}) =>
    plan(places, { instances: [] }, keys)?.token['fixed-directory'] === true
  const start = { when: 'start', source: 'r1' } as const
  const keeping = { keep: ['key'], 'automatic-keys': { keep: ['key'] } }
  t.notOk(isFixed([place('key', start)]))
  t.notOk(isFixed([place('key', start), place('HOME')], keeping))
  t.ok(isFixed([place('key', start), place('up')], keeping))
  t.ok(isFixed([place('key'), place('HOME')], keeping))
  t.ok(isFixed([place('uploads', start)]))
})

t.test('the leader takes all copies of a path together, once no instance writes to them', async t => {
  const choose = (isInUse: boolean) => {
    const copies = ['1', '3', '2'].map(id => ({ id, bytes: 1, changedAt: id, isInUse: isInUse && id === '1' }))
    const decision = chooseCopy({ token: 't', path: 'up', copies, otherHosts: [], chosen: ['all'] })
    return decision.kind === 'wait' ? 'wait' : [decision.copy, ...(decision.later ?? [])].map(one => one?.id).join()
  }
  t.strictSame([choose(false), choose(true)], ['1,2,3', 'wait'])
})

t.test("a later write of a tag or a trial does not win over the serving version's copy", async t => {
  const copy = (id: string, changedAt: string, servedAt?: string) => {
    return { id, bytes: 1, changedAt, servedAt, isInUse: false }
  }
  for (const serving of [copy('serving', '5'), copy('serving', '5', '4')]) {
    const copies = [serving, copy('trial', '9', '0'), copy('tag', '8', '2')]
    const decision = chooseCopy({ token: 't', path: 'app.db', copies, otherHosts: [], chosen: ['all'] })
    const order = decision.kind === 'start' ? [decision.copy, ...(decision.later ?? [])] : []
    t.equal(order.map(one => one?.id).join(), 'trial,tag,serving')
  }
})
