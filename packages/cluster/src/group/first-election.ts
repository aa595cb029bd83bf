import type { RaftStore } from '@waiter/store'
import { NONE } from 'raft-ts'

/**
 * The interval between attempts to start the first election. They continue for two seconds, because the other control
 * processes start listening within that time.
 */
const CAMPAIGN_EVERY_MS = 100
const CAMPAIGNS_MAX = 20

/**
 * Makes the first voter campaign immediately, so that a newly started group need not wait for an election timeout. If a
 * leader already exists, the others reject the pre-vote.
 */
export function hastenFirstElection(node: RaftStore['node']): NodeJS.Timeout | undefined {
  if (Math.min(...node.conf.voters) !== node.id) return undefined
  let campaigns = 0
  const campaign = (): void => {
    if (node.leader !== NONE || ++campaigns > CAMPAIGNS_MAX) clearInterval(timer)
    // Do not restart a running election: votes wait for disk writes, and a new campaign would discard them.
    else if (node.role !== 'candidate') node.campaign()
  }
  const timer = setInterval(campaign, CAMPAIGN_EVERY_MS)
  campaign()
  return timer
}
