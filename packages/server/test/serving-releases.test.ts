import { createServicesConfig, nextRollout, STORE_PREFIXES } from '@waiter/services'
import t from 'tap'
import { listServingReleases, readPreference } from '../src/control/applications/list-serving-releases.ts'

const config = createServicesConfig({ waiterHostnames: ['localhost'] })
const NOW_MS = 1e9
const write = (release: string, previous?: object) => ({
  release,
  owner: 'ann',
  'last-update-time': 1,
  ...(previous && { previous }),
})
const first = write('a')
const third = write('c', write('b', first))
const { record: afterFirst } = nextRollout({
  record: undefined,
  token: first,
  withdrawals: undefined,
  config,
  nowMs: NOW_MS,
})

for (const [title, token, rollout, hasLeader, expected] of [
  ['a token that was deployed once', first, undefined, true, ['a']],
  ['a token with a history', third, undefined, true, ['c', 'b']],
  ['a token whose later versions have never served', third, afterFirst, true, ['c', 'a']],
  ['a deleted token', { deleted: true, previous: first }, undefined, true, []],
  ['an unknown token', undefined, undefined, true, undefined],
  ['a token in a cluster without a leader', first, undefined, false, undefined],
] as const)
  t.test(`the serving releases of ${title}`, async t => {
    const stored = { [`${STORE_PREFIXES.tokens}shop`]: token, [`${STORE_PREFIXES.rollouts}shop`]: rollout }
    const peek = (key: string) => stored[key] && JSON.stringify(stored[key])
    const get = async (key: string) => (hasLeader ? { value: peek(key) } : Promise.reject(new Error('no leader')))
    t.strictSame(await listServingReleases({ store: { get }, peek }, 'shop', config, NOW_MS), expected)
  })

t.test('a token prefers its latest version until that is withdrawn, even without a leader', async t => {
  const token = write('b', first)
  const input = { token, withdrawals: undefined, config, nowMs: NOW_MS }
  const record = nextRollout({ ...input, record: afterFirst }).record!
  const read = (rollout: object, steps?: object) => {
    const { tokens, rollouts, releaseSteps } = STORE_PREFIXES
    const stored = { [`${tokens}shop`]: token, [`${rollouts}shop`]: rollout, [`${releaseSteps}shop`]: steps }
    const peek = (key: string) => stored[key] && JSON.stringify(stored[key])
    const get = () => Promise.reject(new Error('no leader'))
    return readPreference({ store: { get }, peek }, 'shop', true, config, NOW_MS)
  }
  t.strictSame(await read(record, { runs: [{ state: 'running' }] }), { releases: ['b', 'a'], isStepRunning: true })
  const withdrawn = [{ key: record.latest.key }]
  t.strictSame(await read({ ...record, withdrawn }), { releases: ['a'], isStepRunning: false })
})
