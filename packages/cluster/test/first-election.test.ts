import { mock } from 'node:test'
import { NONE } from 'raft-ts'
import t from 'tap'
import { hastenFirstElection } from '../src/group/first-election.ts'

t.test('the first voter repeats its pre-vote, but does not interrupt its own election', async t => {
  mock.timers.enable({ apis: ['setInterval'] })
  t.teardown(() => mock.reset())
  const node = { id: 1, conf: { voters: [1, 2, 3] }, leader: NONE, role: 'follower', campaign: mock.fn() }
  hastenFirstElection(node)
  const changes = [{ role: 'preCandidate' }, { role: 'candidate' }, {}, { role: 'leader', leader: 1 }]
  const campaigns = changes.map(change => {
    Object.assign(node, change)
    mock.timers.tick(100)
    return node.campaign.mock.callCount()
  })
  t.strictSame(campaigns, [2, 2, 2, 2])
})
