import type { Logger } from '@waiter/base'
import type { AnnounceResponse, Caller, ClusterCalls, MemberAddress } from '@waiter/protocol'
import { NONE } from 'raft-ts'
import type { RaftMember } from './raft-member.ts'

/** Failed announcements are retried after this. Without a leader, all are repeated. */
const ROUND_MS = 1_000
/** After this many ticks without a message, the leader counts as lost. Several elections fit into this time. */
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
 * Announces this member's address until every other member has confirmed it. So a member that has moved is found
 * without a leader. While it has no leader it keeps announcing, because only a response can show that it was removed.
 */
export class Announcer {
  readonly #options: AnnouncerOptions
  readonly #notified = new Set<string>()
  readonly #busy = new Set<number>()
  readonly #timer: NodeJS.Timeout
  readonly #unsubscribe: () => void
  #isEnded = false

  constructor(options: AnnouncerOptions) {
    this.#options = options
    this.#timer = setInterval(() => this.#round(), ROUND_MS)
    const stopListening = options.member.onMembersChange(() => this.#round())
    const stopFollowing = options.member.store.node.subscribe(event => {
      if (event.kind !== 'leaderChanged') return
      this.#notified.clear()
      this.#round()
    })
    this.#unsubscribe = () => {
      stopListening()
      stopFollowing()
    }
    this.#round()
  }

  stop(): void {
    this.#isEnded = true
    clearInterval(this.#timer)
    this.#unsubscribe()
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

/** The group sends nothing to a removed member, and a member that knows of its removal never campaigns. */
function hasLeaderContact({ store: { node } }: RaftMember): boolean {
  const { voters, votersOutgoing, learners } = node.conf
  const isIn = [...voters, ...votersOutgoing, ...learners].includes(node.id)
  return isIn && node.leader !== NONE && node.status().electionElapsed < SILENCE_TICKS_MAX
}

function nameOf({ id, grpc }: MemberAddress): string {
  return `${id} ${grpc}`
}
