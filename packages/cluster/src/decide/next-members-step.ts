import type { ConfChangeSingle, ConfState, NodeId, ProgressStatus } from 'raft-ts'
import { type Candidate, chooseVoters } from './choose-voters.ts'

/** A learner is promoted once it lags by at most this many entries, so that its catch-up does not delay commits. */
const LAG_ENTRIES_MAX = 100

/** The desired state of a control node. */
export interface WantedMember {
  readonly id: NodeId
  readonly hostId: string
  /** `leaving`: is removed once another member can replace it. `gone`: is removed at once. */
  readonly state: 'staying' | 'leaving' | 'gone'
}

/** The leader's view of the other members. */
export interface GroupStatus {
  readonly id: NodeId
  readonly commit: number
  readonly progress: readonly Pick<ProgressStatus, 'id' | 'match' | 'isRecentlyActive'>[]
  /** How long members have been unreachable. If absent, unreachable voters are not replaced. */
  readonly silence?: MemberSilence
}

/** How long each member has been unreachable, and after how long a voter is replaced. */
export interface MemberSilence {
  readonly ofMember: (id: NodeId) => number
  /** How long a voter may be unreachable before it is replaced. 0 disables automatic replacement. */
  readonly replaceAfterMs: number
}

const NOBODY: ReadonlySet<NodeId> = new Set()

/** The leader's next membership change. Undefined if there is nothing to do. */
export type MembersStep =
  | {
      readonly kind: 'change'
      readonly changes: readonly ConfChangeSingle[]
      /**
       * The voter that this change demotes to learner because it has been unreachable for too long, if there is one.
       */
      readonly replaced?: NodeId
    }
  /** The next membership change would take the leader's own vote away, so it first transfers leadership to `to`. */
  | { readonly kind: 'transfer'; readonly to: NodeId }
  /** New members are still catching up. */
  | { readonly kind: 'wait' }

/**
 * Decides the next step from the current members to the desired ones. New members first catch up as learners. Then all
 * voters change in one step, which also removes leaving members, so the quorum never depends on a lagging member.
 */
export function nextMembersStep(
  conf: ConfState,
  wanted: readonly WantedMember[],
  status: GroupStatus,
): MembersStep | undefined {
  if (conf.votersOutgoing.length > 0 || conf.learnersNext.length > 0) return { kind: 'wait' }
  const present = new Set([...conf.voters, ...conf.learners])
  const strangers = wanted.filter(({ id, state }) => state === 'staying' && !present.has(id))
  if (strangers.length > 0) return { kind: 'change', changes: strangers.map(({ id }) => ({ kind: 'addLearner', id })) }
  const going = wanted.filter(({ id, state }) => state !== 'staying' && present.has(id))
  const dead = chooseDead(conf, wanted, status)
  const chosen = chooseNext(conf, wanted, status, dead)
  if (chosen === undefined) {
    // Learners do not affect the quorum, so they are removed even while a voter waits for its replacement.
    const changes = going.filter(({ id }) => conf.learners.includes(id)).map(remove)
    return changes.length === 0 ? { kind: 'wait' } : { kind: 'change', changes }
  }
  const changes = [
    ...chosen.filter(id => !conf.voters.includes(id)).map((id): ConfChangeSingle => ({ kind: 'addVoter', id })),
    ...conf.voters
      .filter(id => !chosen.includes(id) && !going.some(one => one.id === id))
      .map((id): ConfChangeSingle => ({ kind: 'addLearner', id })),
    ...going.map(remove),
  ]
  if (changes.length === 0) return undefined
  const heir = heirOf(conf, chosen, status)
  if (heir !== undefined) return { kind: 'transfer', to: heir }
  const replaced = conf.voters.find(id => dead.has(id))
  return { kind: 'change', changes, ...(replaced === undefined ? {} : { replaced }) }
}

/**
 * Returns the members that must not be chosen as voters: learners that have been unreachable for too long, and the
 * voter that has been unreachable the longest. That voter is included only if enough other members are reachable and up
 * to date. Only one voter is returned, so that voters are replaced one at a time.
 */
function chooseDead(conf: ConfState, wanted: readonly WantedMember[], status: GroupStatus): ReadonlySet<NodeId> {
  const { silence, id: leader, progress } = status
  if (silence === undefined || silence.replaceAfterMs === 0) return NOBODY
  const isDead = (id: NodeId): boolean => id !== leader && silence.ofMember(id) >= silence.replaceAfterMs
  const staying = wanted.filter(({ state }) => state === 'staying').map(({ id }) => id)
  const learners = staying.filter(id => conf.learners.includes(id) && isDead(id))
  const voters = staying.filter(id => conf.voters.includes(id) && isDead(id))
  const [longest] = voters.toSorted((a, b) => silence.ofMember(b) - silence.ofMember(a))
  if (longest === undefined) return new Set(learners)
  const dead = new Set([...learners, longest])
  const candidates = toCandidates(conf, wanted, status).filter(({ id }) => !dead.has(id))
  const chosen = chooseVoters(candidates)
  const isReady = (id: NodeId): boolean => candidates.some(one => one.id === id && one.rank !== 'other')
  const isReachable = (id: NodeId): boolean =>
    id === leader || progress.some(row => row.id === id && row.isRecentlyActive)
  const isSafe =
    chosen.length >= conf.voters.length &&
    chosen.every(isReady) &&
    chosen.filter(isReachable).length * 2 > chosen.length
  return isSafe ? dead : new Set(learners)
}

/** The expected voters after all requested changes. */
export function votersAfter(conf: ConfState, wanted: readonly WantedMember[], status: GroupStatus): readonly NodeId[] {
  return chooseVoters(toCandidates(conf, wanted, status))
}

/** Chooses the next set of voters. Returns undefined if a chosen member has not caught up yet. */
function chooseNext(
  conf: ConfState,
  wanted: readonly WantedMember[],
  status: GroupStatus,
  dead: ReadonlySet<NodeId>,
): readonly NodeId[] | undefined {
  const candidates = toCandidates(conf, wanted, status).filter(({ id }) => !dead.has(id))
  const isReady = (id: NodeId): boolean => candidates.some(one => one.id === id && one.rank !== 'other')
  const chosen = chooseVoters(candidates)
  if (chosen.length > 0 && chosen.every(isReady)) return chosen
  const isUrgent = wanted.some(({ id, state }) => state === 'gone' && conf.voters.includes(id))
  const ready = candidates.filter(({ rank }) => rank !== 'other')
  return isUrgent && ready.length > 0 ? chooseVoters(ready) : undefined
}

function toCandidates(
  { voters, learners }: ConfState,
  wanted: readonly WantedMember[],
  { id: leader, commit, progress }: GroupStatus,
): readonly Candidate[] {
  const rankOf = (id: NodeId): Candidate['rank'] => {
    if (voters.includes(id)) return 'voter'
    const row = progress.find(one => one.id === id)
    const match = row?.match ?? 0
    const isCaughtUp = match > 0 && match + LAG_ENTRIES_MAX >= commit
    return learners.includes(id) && isCaughtUp && (row?.isRecentlyActive === true || id === leader) ? 'ready' : 'other'
  }
  const known = wanted.filter(({ state }) => state === 'staying')
  // A current Raft voter that has no member record in the store yet may still be chosen, so that it does not lose its
  // vote merely because the record is missing.
  const unknown = voters.filter(id => !wanted.some(one => one.id === id)).map(id => ({ id, hostId: `of member ${id}` }))
  return [...known, ...unknown].map(({ id, hostId }) => ({ id, hostId, rank: rankOf(id) }))
}

/**
 * Chooses the node that takes over leadership if the current leader is not among the next voters. Returns undefined if
 * there is none.
 */
function heirOf(conf: ConfState, chosen: readonly NodeId[], status: GroupStatus): NodeId | undefined {
  if (chosen.includes(status.id)) return undefined
  const able = status.progress.filter(
    ({ id, isRecentlyActive }) =>
      id !== status.id && conf.voters.includes(id) && chosen.includes(id) && isRecentlyActive,
  )
  return able.toSorted((a, b) => b.match - a.match)[0]?.id
}

function remove({ id }: WantedMember): ConfChangeSingle {
  return { kind: 'remove', id }
}
