import {
  createSimpleEntitlements,
  findHeldTokens,
  findTokenKeyProblems,
  type TokenRecord,
  warnOfWakes,
} from '@waiter/services'
import t from 'tap'
import { complete, config, posted, record, root } from './fixtures.ts'

const entitlements = createSimpleEntitlements([root])
const lookUp = (tokens: Record<string, Partial<TokenRecord>>) => (name: string) =>
  tokens[name] && record({ ...complete, ...tokens[name] })
const names = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, at) => `${prefix}${at}`)

t.test('wakes is a short list of names', async t => {
  for (const wakes of [[], ['shop-api', 'cart.team'], names('t', 16)]) t.strictSame(findTokenKeyProblems({ wakes }), [])
  for (const wakes of ['shop', names('t', 17), [7], ['a,b'], [''], ['x'.repeat(254)]])
    t.match(JSON.stringify(findTokenKeyProblems({ wakes })), /wakes(?:\[0\])? must be/)
})

t.test('Z9 a root holds the nearest 64 tokens, and not itself', async t => {
  const near = names('near', 16)
  const far = near.flatMap(name => names(`${name}-`, 4))
  const findLive = lookUp({
    ...Object.fromEntries(far.map(name => [name, { wakes: ['shop'] }])),
    ...Object.fromEntries(near.map(name => [name, { wakes: names(`${name}-`, 4) }])),
    shop: { wakes: near },
  })
  t.strictSame([...findHeldTokens('shop', findLive, entitlements).held], [...near, ...far.slice(0, 48)])
  t.strictSame(warnOfWakes('shop', { findLive, config, entitlements }), [
    'It does not wake near12-0, near12-1, near12-2 and 13 more, because a token wakes at most 64 others.',
  ])
})

t.test('Z10 Z11 tokens that cannot wake are named, and the lists of skipped ones are not read', async t => {
  const findLive = lookUp({
    shop: { wakes: ['absent', 'theirs', 'paused', 'anybody', 'api'] },
    theirs: { owner: 'bob', wakes: ['behind'] },
    paused: { maintenance: { message: 'Back soon' }, wakes: ['behind'] },
    anybody: { 'run-as-user': '*' },
    api: {},
    behind: {},
  })
  t.strictSame([...findHeldTokens('shop', findLive, entitlements).held], ['anybody', 'api'])
  t.strictSame(warnOfWakes('shop', { findLive, config, entitlements, isFailing: name => name !== 'anybody' }), [
    'It wakes api, which is failing.',
    'It does not wake absent, because no token has that name.',
    'It does not wake theirs, because the owner is another user.',
    'It does not wake paused, because maintenance is on.',
    'It does not wake anybody, because a start without a request needs a run-as-user and all required parameters.',
  ])
  t.strictSame(warnOfWakes('api', { findLive, config, entitlements }), [])
})

const GIFT = { cmd: 'serve', owner: 'alice', editor: 'bob', wakes: ['payroll'] }
const beside = (gift: TokenRecord) => (name: string) => (name === 'gift' ? gift : record(complete))
const wakes = (gift: TokenRecord): boolean => findHeldTokens('gift', beside(gift), entitlements).held.has('payroll')

t.test('Z12 the list of a former owner counts only after the owner or an administrator has confirmed it', async t => {
  const write = (existing: TokenRecord | undefined, requester: string, keys = {}, isRetry = false) =>
    posted({ existing, requester, body: { ...GIFT, ...keys }, isRetry }).record
  const edit = (token: TokenRecord) => names('v', 9).reduce((last, version) => write(last, 'bob', { version }), token)
  const own = write(undefined, 'bob', { owner: 'bob' })
  const given = write(own, 'bob')
  t.notOk(wakes(given))
  t.match(warnOfWakes('gift', { findLive: beside(given), config, entitlements })[0], /update gift --wakes payroll/)
  t.notOk(wakes(edit(given)), 'also when the history has lost the change of owner')
  t.notOk(wakes(write(given, 'alice', {}, true)), 'a retry confirms nothing')
  for (const confirmed of [write(given, 'alice'), write(given, root), write(own, root)]) {
    t.strictSame([confirmed, edit(confirmed), write(confirmed, 'bob', {}, true)].map(wakes), [true, true, true])
    t.equal(write(confirmed, 'alice'), confirmed, 'the same write changes nothing again')
  }
})

t.test('Z12 a list that 0.4.0 has stored counts unless its history shows a stranger', async t => {
  for (const [history, counts] of [
    ['bob for alice', true],
    ['alice for alice, bob for alice', true],
    ['bob for bob, bob for alice', false],
    ['eve for eve, eve for alice, bob for alice', false],
    ['bob for bob, bob for alice, alice for alice, bob for alice', true],
    ['root for root, root for alice', true],
    ['bob for bob, former-administrator for alice', true],
  ] as const) {
    let previous: TokenRecord | undefined
    for (const [user, owner] of history.split(', ').map(write => write.split(' for ')))
      previous = record({ ...GIFT, owner: owner!, 'last-update-user': user!, ...(previous && { previous }) })
    t.equal(wakes(previous!), counts, history)
  }
})
