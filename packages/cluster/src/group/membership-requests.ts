import { type Logger, recordBusy, updateRecord, WaiterError } from '@waiter/base'
import {
  type AnnounceRequest,
  type AnnounceResponse,
  type Caller,
  type ClusterCalls,
  type JoiningNode,
  type JoinRequest,
  type JoinResponse,
  type LeaveRequest,
  notLeader,
  onlyControl,
  outdatedNode,
} from '@waiter/protocol'
import { lacks, listLaterKeys, OLDEST_PEER_RELEASE, STORE_PREFIXES, WAITER_RELEASES } from '@waiter/services'
import { votersAfter } from '../decide/next-members-step.ts'
import { toWanted } from './keep-members.ts'
import { keyOfMember, MEMBER_PREFIX, type MemberRecord, NEXT_ID_KEY, type StoredRecord } from './member-records.ts'
import type { RaftMember } from './raft-member.ts'

const NODE_ID = /^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$/
/** The limit on nodes in one join request. */
const JOINING_MAX = 16
/** The retry limit for conflicting writes of one record. This many consecutive conflicts indicate a bug. */
const ATTEMPTS_MAX = 20

export interface MembershipRequestsOptions {
  readonly member: RaftMember
  readonly group: string
  /** The identity of this node. A calling node is admitted only if its identity is compatible with this one. */
  readonly self: Caller
  readonly calls: ClusterCalls
  readonly log: Logger
}

/** Handles join and leave requests by writing member records to the store. The leader then changes the membership. */
export class MembershipRequests {
  readonly #options: MembershipRequestsOptions

  constructor(options: MembershipRequestsOptions) {
    this.#options = options
  }

  async join({ caller, hostId, nodes }: JoinRequest): Promise<JoinResponse> {
    const { member, group, log } = this.#options
    this.#checkCaller(caller)
    const release = caller?.release ?? ''
    if (lacks(release, OLDEST_PEER_RELEASE)) throw outdatedNode({ name: 'this host', release })
    const mismatch = nodes.length > 0 ? this.#findStoreMismatch(caller) : undefined
    if (mismatch !== undefined) throw refusal(400, 'WTR_WRONG_CLUSTER', mismatch)
    if (nodes.length > JOINING_MAX || nodes.some(({ nodeId }) => !NODE_ID.test(nodeId)))
      throw refusal(400, 'WTR_BAD_REQUEST', `at most ${JOINING_MAX} nodes can join at once, with names like node-1`)
    this.#checkKnowsTokens(release)
    const ids: number[] = []
    for (const node of nodes) ids.push(await this.#take(node, hostId, release))
    if (ids.length > 0)
      log.info({ hostId, nodes: nodes.map(({ nodeId }) => nodeId), ids }, 'admitted control nodes to the cluster')
    return { group, ids, members: [...member.book.all] }
  }

  async announce({ caller, group, self }: AnnounceRequest): Promise<AnnounceResponse> {
    const { member } = this.#options
    this.#checkCaller(caller)
    if (group !== this.#options.group || self === undefined) throw wrongGroup()
    // If the caller uses a different token store, only log it. Rejecting this address announcement would not stop
    // the caller from taking part in Raft.
    const mismatch = this.#findStoreMismatch(caller)
    if (mismatch !== undefined) this.#options.log.error({ member: self.nodeId }, mismatch)
    const { node } = member.store
    const isRemoved = node.role === 'leader' && (await this.#isRemoved(self.id))
    const isMember = member.records.get(self.id) !== undefined || member.listIds().includes(self.id)
    const release = caller?.release ?? ''
    const isNews = isMember && member.noteRelease(self.id, release)
    if (!isRemoved && lacks(release, OLDEST_PEER_RELEASE)) {
      const error = outdatedNode({ name: `the node ${self.nodeId}`, release })
      if (isNews) this.#options.log.error({ member: self.nodeId }, error.message)
      throw error
    }
    if (!isRemoved && (isMember || !member.records.isSynced)) member.learn([self])
    return { members: [...member.book.all], isRemoved }
  }

  async leave(request: LeaveRequest): Promise<void> {
    const { member, log, calls } = this.#options
    const { nodeIds, force } = request
    const { node } = member.store
    if (node.role !== 'leader') {
      const { address, leaderId } = member.leaderNews()
      if (address === '') throw notLeader(leaderId)
      return await calls.leave(onlyControl(address), request)
    }
    await node.read()
    const leaving = nodeIds.map(nodeId => {
      const found = member.records.ofNode(nodeId)
      if (found !== undefined) return found
      throw refusal(404, 'WTR_NO_SUCH_MEMBER', `${nodeId} is no control node; see /cluster/members`)
    })
    await this.#checkLeaving(leaving, force)
    for (const { id } of leaving)
      await this.#update(id, record => ({ ...record, state: 'leaving', 'is-forced': record['is-forced'] || force }))
    log.info({ nodes: nodeIds, force }, 'marked control nodes for removal')
  }

  /** Checks that the remaining members have a quorum, both to commit the removal and to work afterwards. */
  async #checkLeaving(leaving: readonly StoredRecord[], force: boolean): Promise<void> {
    const { member } = this.#options
    const { node } = member.store
    const reachable = await member.findReachable()
    const isActive = (id: number): boolean => reachable.has(id)
    const { hardState, progress } = node.status()
    const silent = leaving.filter(({ id, record }) => !isActive(id) && record.state === 'member')
    if (silent.length > 0 && !force)
      throw refusal(
        409,
        'WTR_MEMBER_SILENT',
        `${namesOf(silent)} is not heard of: wait until it is back, or, if it never comes back, use --force (force=true). ` +
          'What it had is not lost as long as most of the others have it.',
      )
    const ids = leaving.map(({ id }) => id)
    const wanted = toWanted(member).map(one => (ids.includes(one.id) ? { ...one, state: 'gone' as const } : one))
    const voters = votersAfter(node.conf, wanted, { id: node.id, commit: hardState.commit, progress })
    if (voters.length === 0)
      throw refusal(409, 'WTR_LAST_MEMBER', `${namesOf(leaving)} cannot leave: no control node would be left`)
    const active = voters.filter(isActive)
    if (active.length * 2 <= voters.length)
      throw refusal(
        409,
        'WTR_QUORUM_AT_RISK',
        `${namesOf(leaving)} cannot leave now: of the ${voters.length} voters that would be left only ${active.length} ` +
          'are heard of, and nothing could be decided. Start the others, or let those leave first that never come back.',
      )
  }

  /** Refuses a release that would ignore a key of a token, and so might run it without its code, secrets or data. */
  #checkKnowsTokens(release: string): void {
    if (!WAITER_RELEASES.some(since => lacks(release, since))) return
    const { member, self } = this.#options
    // Read the local copy, because a restarting host must get an answer even while the cluster has no leader.
    for (const { key, value } of member.store.peekAll(STORE_PREFIXES.tokens)) {
      const name = listLaterKeys(JSON.parse(value)).find(({ since }) => lacks(release, since))?.name
      if (name === undefined) continue
      const token = key.slice(STORE_PREFIXES.tokens.length)
      throw refusal(
        400,
        'WTR_WRONG_VERSION',
        `this host's release would ignore the key ${name} of the token ${token}: upgrade it to Waiter ${self.release} first`,
      )
    }
  }

  #findStoreMismatch(caller: Caller | undefined): string | undefined {
    const [own, other] = [this.#options.self, caller].map(one => one?.tokenStore ?? 'raft')
    if (own === other) return undefined
    return `this host keeps tokens in ${own}, not in ${other}: use the same kv-config on all hosts`
  }

  #checkCaller(caller: Caller | undefined): void {
    const { protocol = 0, release = '', cluster = '' } = caller ?? {}
    const { self } = this.#options
    if (protocol !== self.protocol)
      throw refusal(
        400,
        'WTR_WRONG_VERSION',
        `this cluster runs Waiter ${self.release} (protocol ${self.protocol}), not ${release} (protocol ${protocol}): use the ` +
          'same release on all hosts',
      )
    if (cluster !== self.cluster)
      throw refusal(
        400,
        'WTR_WRONG_CLUSTER',
        `this is the cluster "${self.cluster}", not "${cluster}": set cluster-config.name, or join another seed`,
      )
  }

  /**
   * Assigns a Raft member id to a joining node. If an earlier attempt assigned it an id that it never used, it gets
   * that id again.
   */
  async #take({ nodeId, replaces }: JoiningNode, hostId: string, release: string): Promise<number> {
    const { store } = this.#options.member
    const records = await this.#readAll()
    const namesake = records.find(({ record }) => record.node === nodeId && record.state !== 'leaving')
    if (namesake !== undefined && namesake.record.host !== hostId)
      throw refusal(
        409,
        'WTR_NAME_TAKEN',
        `another host has a node ${nodeId}: choose another --name; if that host never comes back, let its node leave first ` +
          `(waiter cluster leave ${nodeId} --force)`,
      )
    if (namesake?.record.state === 'joining' && namesake.record.grpc === '') return namesake.id
    // A node asks to join only when it has no Raft log, so any earlier member with the same node name has lost its log
    // and cannot return.
    for (const id of new Set([replaces, namesake?.id ?? 0]))
      if (records.some(one => one.id === id)) await this.#update(id, record => ({ ...record, state: 'leaving' }))
    const id = await this.#nextId()
    const record: MemberRecord = {
      node: nodeId,
      host: hostId,
      grpc: '',
      raft: '',
      'since-ms': 0,
      release,
      state: 'joining',
      'is-forced': false,
    }
    const outcome = await store.compareAndSet(keyOfMember(id), 0, JSON.stringify(record))
    if (outcome.kind === 'written') return id
    throw contended()
  }

  async #nextId(): Promise<number> {
    const { store } = this.#options.member
    const { text: following } = await updateRecord({
      store,
      key: NEXT_ID_KEY,
      update: stored => {
        if (stored === undefined)
          throw new WaiterError('the group has no leader that takes members in yet', {
            code: 'WTR_NOT_LEADER',
            status: 503,
            retryable: true,
          })
        return String(Number(stored) + 1)
      },
      attemptsMax: ATTEMPTS_MAX,
      busy: contended,
    })
    return Number(following) - 1
  }

  async #update(id: number, change: (record: MemberRecord) => MemberRecord): Promise<void> {
    const { store } = this.#options.member
    await updateRecord({
      store,
      key: keyOfMember(id),
      update: stored => stored && JSON.stringify(change(JSON.parse(stored) as MemberRecord)),
      attemptsMax: ATTEMPTS_MAX,
      busy: contended,
    })
  }

  async #readAll(): Promise<readonly { readonly id: number; readonly record: MemberRecord }[]> {
    const found: { id: number; record: MemberRecord }[] = []
    for await (const { key, value } of this.#options.member.store.list(MEMBER_PREFIX))
      found.push({ id: Number(key.slice(MEMBER_PREFIX.length)), record: JSON.parse(value) as MemberRecord })
    return found
  }

  /**
   * Whether a member was removed. Every id below the next id has been assigned, so one without a record was removed.
   */
  async #isRemoved(id: number): Promise<boolean> {
    const { member } = this.#options
    const next = await member.store.get(NEXT_ID_KEY)
    if (next === undefined || id >= Number(next.value) || member.listIds().includes(id)) return false
    return (await member.store.get(keyOfMember(id))) === undefined
  }
}

function namesOf(members: readonly StoredRecord[]): string {
  return members.map(({ record }) => record.node).join(', ')
}

function refusal(status: number, code: string, message: string): WaiterError {
  return new WaiterError(message, { code, status })
}

function wrongGroup(): WaiterError {
  return refusal(
    400,
    'WTR_WRONG_CLUSTER',
    'this control node belongs to another group: are the data directories mixed up?',
  )
}

function contended(): WaiterError {
  return recordBusy('WTR_CONTENDED', 'others change the members at the same time: try again')
}
