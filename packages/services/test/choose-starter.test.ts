import { chooseStarter, createSimpleEntitlements, type TokenRecord } from '@waiter/services'
import t from 'tap'
import { record } from './fixtures.ts'

const entitlements = createSimpleEntitlements(['carol', 'dave'])
type Write = readonly [writer: string, changes: Partial<TokenRecord>]

/** Returns the token that these writes leave, oldest first. */
function write(...writes: readonly Write[]): TokenRecord {
  const [writer, changes] = writes.at(-1) as Write
  const previous = writes.length > 1 ? write(...writes.slice(0, -1)) : undefined
  const before = previous ?? record({ owner: 'bob', cmd: 'serve', 'run-as-user': '*' })
  return { ...before, ...changes, 'last-update-user': writer, ...(previous && { previous }) }
}

function choose(requester: string, token: TokenRecord, config = {}): string | undefined {
  return chooseStarter(token, { requester, entitlements, config })
}

t.test('U9 an administrator starts the service of the owner, unless a stranger wrote what runs', async t => {
  const created: Write = ['bob', {}]
  const gift = { owner: 'root', editor: 'bob' }
  const closed: Write = ['carol', { maintenance: { message: 'Disk work' } }]
  for (const [story, requester, token, expected] of [
    ['an administrator', 'carol', write(created), 'bob'],
    ['after her own writes', 'carol', write(created, closed, ['carol', { cmd: 'repaired' }]), 'bob'],
    ['after a write of another administrator', 'carol', write(created, ['dave', { env: { A: 'b' } }]), 'bob'],
    ["an editor's write that leaves the command", 'carol', write(created, ['eve', { mem: 300 }]), 'bob'],
    ['her own token', 'carol', write(['carol', { owner: 'carol' }]), undefined],
    ['the owner', 'bob', write(created), undefined],
    ['another user', 'alice', write(created), undefined],
    ['a fixed run-as-user', 'carol', write(['bob', { 'run-as-user': 'bob' }]), undefined],
    ['a token that was given to root', 'carol', write(created, ['bob', { owner: 'root' }]), 'bob'],
    ['a token that was given to her', 'carol', write(created, ['bob', { owner: 'carol' }], closed), 'bob'],
    ['an editor whom the owner has named', 'carol', write(['bob', { editor: 'eve' }], ['eve', { cmd: 'x' }]), 'bob'],
    ['a former editor', 'carol', write(created, ['eve', { env: { BASH_ENV: 'x' } }]), 'eve'],
    ['her sidecar', 'carol', write(created, ['eve', { 'pod-template': { spec: { containers: [] } } }]), 'eve'],
    ['a giver who stays as editor', 'carol', write(created, ['bob', gift], ['bob', { cmd: 'x' }]), 'bob'],
    ['the same, beyond the history', 'carol', write(['bob', gift], ['bob', { cmd: 'x' }]), 'bob'],
    [
      'a new owner has replaced the command',
      'carol',
      write(created, ['bob', { owner: 'al' }], ['al', { cmd: 'x' }]),
      'al',
    ],
  ] as const)
    t.equal(choose(requester, token), expected, story)
  t.equal(choose('carol', write(created), { oneUser: 'carol' }), undefined, 'the only user runs every token')
})
