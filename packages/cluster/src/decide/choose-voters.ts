import type { NodeId } from 'raft-ts'

/**
 * The allowed numbers of Raft voters. They are odd, because four voters, for example, tolerate no more failures than
 * three.
 */
const SIZES = [1, 3, 5]

/** A control node that may vote. */
export interface Candidate {
  readonly id: NodeId
  readonly hostId: string
  /**
   * The preference for choosing this node: current voters come first, then members that are ready to vote at once, then
   * all others.
   */
  readonly rank: 'voter' | 'ready' | 'other'
}

const RANKS = ['voter', 'ready', 'other']

/**
 * Chooses one, three or five voters. They are spread over hosts so that the group survives the loss of as many hosts as
 * possible, and then of as many nodes. Current voters win ties.
 */
export function chooseVoters(candidates: readonly Candidate[]): readonly NodeId[] {
  let best: readonly Candidate[] = []
  for (const size of SIZES) {
    if (size > candidates.length) break
    const chosen = spread(candidates, size)
    if (best.length === 0 || hostLosses(chosen) >= hostLosses(best)) best = chosen
  }
  return best.map(({ id }) => id).sort((a, b) => a - b)
}

/** Picks candidates round-robin across hosts until there are `size` of them. */
function spread(candidates: readonly Candidate[], size: number): readonly Candidate[] {
  const byHost = Map.groupBy(candidates.toSorted(byPreference), ({ hostId }) => hostId)
  const chosen: Candidate[] = []
  for (let round = 0; chosen.length < size; round++) {
    const next = [...byHost.values()].flatMap(ofHost => ofHost[round] ?? []).sort(byPreference)
    chosen.push(...next.slice(0, size - chosen.length))
  }
  return chosen
}

function byPreference(a: Candidate, b: Candidate): number {
  return RANKS.indexOf(a.rank) - RANKS.indexOf(b.rank) || a.id - b.id
}

/** Counts how many hosts can fail in the worst case without losing the quorum. */
function hostLosses(chosen: readonly Candidate[]): number {
  const sizes = [...Map.groupBy(chosen, ({ hostId }) => hostId).values()].map(ofHost => ofHost.length)
  sizes.sort((a, b) => b - a)
  let left = chosen.length
  let losses = 0
  for (const size of sizes) {
    left -= size
    if (left * 2 <= chosen.length) break
    losses += 1
  }
  return losses
}
