import type { RaftStore } from '@waiter/store'
import { NONE } from 'raft-ts'

/** The other processes of a start begin to listen within about two seconds. */
const CAMPAIGN_EVERY_MS = 100
const CAMPAIGNS_MAX = 20

/**
 * The first voter campaigns at once, so that a group that has just started need not wait for an election timeout. If
 * there is a leader already, the others refuse the pre-vote.
 */
export function hastenFirstElection(node: RaftStore['node']): NodeJS.Timeout | undefined {
  if (Math.min(...node.conf.voters) !== node.id) return undefined
  let campaigns = 0
  const campaign = (): void => {
    if (node.leader !== NONE || ++campaigns > CAMPAIGNS_MAX) clearInterval(timer)
    // Votes wait for disks. Another campaign would discard them.
    else if (node.role !== 'candidate') node.campaign()
  }
  const timer = setInterval(campaign, CAMPAIGN_EVERY_MS)
  campaign()
  return timer
}
