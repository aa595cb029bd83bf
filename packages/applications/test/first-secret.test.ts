import { addSecretsId } from '@waiter/applications'
import { nextRollout, type RolloutRecord, type TokenRecord, tokenEtag } from '@waiter/services'
import t from 'tap'
import { complete, config, record } from '../../services/test/fixtures.ts'

const NOW_MS = 1_700_000_000_000

/** A token whose version 1 has served, with the rollout record that a leader keeps for it. */
function begin() {
  let token: TokenRecord = record({ ...complete, version: '1', deleted: false })
  let rollout: RolloutRecord | undefined
  const step = (observation?: Parameters<typeof nextRollout>[0]['observation']): void => {
    const input = { record: rollout, token, withdrawals: undefined, isNew: true, config, nowMs: NOW_MS }
    rollout = nextRollout({ ...input, observation }).record
  }
  step({ kind: 'serving', etag: tokenEtag(token), serviceId: 'one' })
  return {
    write: (changes: Partial<TokenRecord>): void => {
      token = { ...token, ...changes, previous: token }
      step()
    },
    addSecret: (): void => {
      token = addSecretsId({ live: token, rollout, id: 'id', user: 'alice', nowMs: NOW_MS + 1, config })
      step()
    },
    rolledBack: () => rollout?.rolledBack,
    versions: () =>
      [rollout?.latest, rollout?.fallback].map(one => [one?.token.version, one?.token['secrets-id'], one?.isGood]),
  }
}

const BOTH_HAVE_SECRETS = [
  ['2', 'id', false],
  ['1', 'id', true],
]

t.test('a version that gains secrets while it is idle is the fallback of the next version', async t => {
  const w = begin()
  w.addSecret()
  w.write({ version: '2' })
  t.strictSame(w.versions(), BOTH_HAVE_SECRETS)
})

for (const [state, changes] of [
  ['has not served yet', {}],
  ['splits the traffic', { 'traffic-split': { percent: 10 } }],
] as const)
  t.test(`the fallback gets the first secret too if the latest version ${state}`, async t => {
    const w = begin()
    w.write({ version: '2', ...changes })
    w.addSecret()
    t.strictSame(w.versions(), BOTH_HAVE_SECRETS)
  })

t.test('RB2 the first secret during a split rolls back neither version, but a later return does', async t => {
  const w = begin()
  w.write({ version: '2', 'traffic-split': { percent: 10 } })
  w.addSecret()
  t.equal(w.rolledBack(), undefined)
  w.write({ version: '1', 'last-update-time': NOW_MS + 2 })
  t.equal(w.rolledBack()?.length, 1)
})
