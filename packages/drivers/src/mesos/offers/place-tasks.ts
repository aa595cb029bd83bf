import type { Offer } from '../api/messages.ts'
import { type Needs, ResourcePool, type Share } from './resource-pool.ts'

/** Limits the size of a call and the burst of store writes. The remaining tasks are launched with the next offers. */
export const LAUNCHES_PER_ROUND_MAX = 256

export interface Demand<S> {
  readonly service: S
  readonly needs: Needs
  readonly missing: number
  /** The agent id of each existing task of the service. */
  readonly agentIds: readonly string[]
  /** Ranks an agent by the service's recent failures there. 0 is best, and Infinity rules the agent out. */
  rank(agentId: string): number
}

/** The content of one ACCEPT call. Mesos combines offers only if they have the same agent and role. */
export interface Placement<S> {
  readonly offers: readonly [Offer, ...Offer[]]
  readonly launches: { readonly service: S; readonly share: Share }[]
}

interface Candidate<S> extends Placement<S> {
  readonly agentId: string
  readonly pool: ResourcePool
}

/** Decides which tasks start on which offers. Services take turns, so that a large one does not starve the others. */
export function placeTasks<S>(
  offers: readonly Offer[],
  demands: readonly Demand<S>[],
  chance: () => number,
): Placement<S>[] {
  const groups = Map.groupBy(offers, offer => `${offer.agent_id.value} ${offer.allocation_info?.role}`)
  const candidates = [...(groups.values() as Iterable<[Offer, ...Offer[]]>)].map((group): Candidate<S> => {
    const resources = group.flatMap(offer => offer.resources ?? [])
    return { offers: group, launches: [], agentId: group[0].agent_id.value, pool: new ResourcePool(resources, chance) }
  })
  const turns = demands.map(demand => placeService(demand, candidates))
  let placed = 0
  for (const turn of turns) {
    if (turn.next().done) continue
    if (++placed === LAUNCHES_PER_ROUND_MAX) break
    turns.push(turn)
  }
  return candidates.filter(({ launches }) => launches.length > 0)
}

/**
 * Places one task per iteration, on the agent with the fewest tasks of this service. Agents with free GPUs come after
 * the others, and agents on which the service has failed come last.
 */
function* placeService<S>(
  { service, needs, missing, agentIds, rank }: Demand<S>,
  candidates: readonly Candidate<S>[],
): Generator<void> {
  const counts = new Map<string, number>()
  const count = (agentId: string): void => void counts.set(agentId, (counts.get(agentId) ?? 0) + 1)
  const ranks = new Map(candidates.map(({ agentId }) => [agentId, rank(agentId)]))
  const rankOf = ({ agentId }: Candidate<S>): number => ranks.get(agentId) ?? 0
  const compare = (a: Candidate<S>, b: Candidate<S>): number =>
    rankOf(a) - rankOf(b) ||
    Number(a.pool.hasGpus) - Number(b.pool.hasGpus) ||
    (counts.get(a.agentId) ?? 0) - (counts.get(b.agentId) ?? 0) ||
    a.launches.length - b.launches.length
  agentIds.forEach(count)
  for (let placed = 0; placed < missing; placed++) {
    const fitting = candidates.filter(one => Number.isFinite(rankOf(one)) && one.pool.fits(needs))
    if (fitting.length === 0) return
    const best = fitting.reduce((a, b) => (compare(a, b) <= 0 ? a : b))
    best.launches.push({ service, share: best.pool.take(needs) })
    count(best.agentId)
    yield
  }
}
