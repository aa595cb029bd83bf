import type { Logger } from '@waiter/base'
import { repeatOnBeat } from '@waiter/base/node'
import type { AnnounceResponse, Caller, ClusterCalls, MemberAddress } from '@waiter/protocol'
import { NONE } from 'raft-ts'
import type { RaftMember } from './raft-member.ts'

/**
 * The interval at which a control node retries failed announcements of its address. While there is no leader, it
 * announces the address to all members at this interval.
 */
const ROUND_MS = 1_000
/**
 * The leader is considered lost after this many ticks without a message, which is enough time for several elections.
 */
const SILENCE_TICKS_MAX = 20

export interface AnnouncerOptions {
  readonly member: RaftMember
  readonly self: MemberAddress
  readonly group: string
  readonly caller: Caller
  readonly calls: ClusterCalls
  /** Called when the group has removed this member. */
  readonly onRemoved: () => void
  readonly log: Logger
}

/**
 * Announces this member's address until every other member has confirmed it, so that a member with a new address can be
 * found without a leader. A member that has no leader keeps announcing, because a response to an announcement is its
 * only way to learn that it was removed from the group.
 */
export class Announcer {
  readonly #options: AnnouncerOptions
  readonly #notified = new Set<string>()
  readonly #busy = new Set<number>()
  /** The functions that end the timer and the subscriptions. */
  readonly #ends: readonly (() => void)[]
  #isEnded = false

  constructor(options: AnnouncerOptions) {
    this.#options = options
    const cancelRounds = repeatOnBeat(ROUND_MS, () => this.#round())
    const stopListening = options.member.onMembersChange(() => this.#round())
    const stopFollowing = options.member.store.node.subscribe(event => {
      if (event.kind !== 'leaderChanged') return
      this.#notified.clear()
      this.#round()
    })
    this.#ends = [cancelRounds, stopListening, stopFollowing]
    this.#round()
  }

  stop(): void {
    this.#isEnded = true
    for (const end of this.#ends) end()
  }

  #round(): void {
    const { member, self } = this.#options
    const hasLeader = hasLeaderContact(member)
    for (const peer of member.book.all) {
      if (peer.id === self.id || peer.grpc === '' || this.#busy.has(peer.id)) continue
      if (hasLeader && this.#notified.has(nameOf(peer))) continue
      this.#busy.add(peer.id)
      void this.#announce(peer).finally(() => this.#busy.delete(peer.id))
    }
  }

  async #announce(peer: MemberAddress): Promise<void> {
    const { calls, caller, group, self, log } = this.#options
    try {
      this.#onResponse(await calls.announce(peer.grpc, { caller, group, self }))
      this.#notified.add(nameOf(peer))
    } catch (error) {
      log.debug({ err: error, peer: peer.nodeId }, 'cannot announce this address to a member')
    }
  }

  #onResponse({ members, isRemoved }: AnnounceResponse): void {
    if (this.#isEnded) return
    if (isRemoved) {
      this.stop()
      this.#options.onRemoved()
    } else this.#options.member.learn(members)
  }
}

/**
 * Whether this member is in the Raft group and in contact with a leader. A removed member fails this check: it gets no
 * more messages, and it starts no election once it knows of its removal.
 */
function hasLeaderContact({ store: { node } }: RaftMember): boolean {
  const { voters, votersOutgoing, learners } = node.conf
  const isIn = [...voters, ...votersOutgoing, ...learners].includes(node.id)
  return isIn && node.leader !== NONE && node.status().electionElapsed < SILENCE_TICKS_MAX
}

function nameOf({ id, grpc }: MemberAddress): string {
  return `${id} ${grpc}`
}
