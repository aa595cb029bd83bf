import { findHeldTokens, findTokenKeyProblems, type TokenRecord, warnOfWakes } from '@waiter/services'
import t from 'tap'
import { complete, config, record } from './fixtures.ts'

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
  t.strictSame([...findHeldTokens('shop', findLive).held], [...near, ...far.slice(0, 48)])
  t.strictSame(warnOfWakes('shop', { findLive, config }), [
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
  t.strictSame([...findHeldTokens('shop', findLive).held], ['anybody', 'api'])
  t.strictSame(warnOfWakes('shop', { findLive, config, isFailing: name => name !== 'anybody' }), [
    'It wakes api, which is failing.',
    'It does not wake absent, because no token has that name.',
    'It does not wake theirs, because the owner is another user.',
    'It does not wake paused, because maintenance is on.',
    'It does not wake anybody, because a start without a request needs a run-as-user and all required parameters.',
  ])
  t.strictSame(warnOfWakes('api', { findLive, config }), [])
})
