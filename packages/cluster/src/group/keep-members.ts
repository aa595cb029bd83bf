import { alignPause, type Logger, sleep } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import { NO_DATA, type NodeId } from 'raft-ts'
import { nextMembersStep, type WantedMember } from '../decide/next-members-step.ts'
import { keyOfMember, type MemberRecord, NEXT_ID_KEY } from './member-records.ts'
import type { RaftMember } from './raft-member.ts'

/**
 * How often the leader checks the membership while a change is pending. Otherwise `IDLE_LOOK_MS` applies. Every change
 * also causes a check.
 */
const LOOK_MS = 100
const IDLE_LOOK_MS = 1_000
const TRANSFER_MS = 2_000

/** Returns the members that the Raft group should have, according to the member records in the replicated store. */
export function toWanted({ records, book }: RaftMember): readonly WantedMember[] {
  return records.all.flatMap(({ id, record }): WantedMember[] => {
    const isReachable = (book.get(id)?.grpc ?? '') !== ''
    if (record.state === 'joining' && !isReachable) return []
    const isLeaving = record.state === 'leaving'
    return [{ id, hostId: record.host, state: !isLeaving ? 'staying' : record['is-forced'] ? 'gone' : 'leaving' }]
  })
}

export interface KeepOptions {
  readonly signal: AbortSignal
  /** Whether a leaving host may be removed, because its instances have moved. */
  readonly mayLeave: (hostId: string) => boolean
  /** A voter that is unreachable for this long is demoted if a learner can replace it. 0 disables this. */
  readonly replaceAfterMs: number
  readonly log: Logger
}

/**
 * While this node leads, changes the Raft membership to match the store, and records the members' state in the store.
 * Ends with `signal`.
 *
 * @param nextId this id and all higher ones are unused
 */
export async function keepMembers(member: RaftMember, nextId: number, options: KeepOptions): Promise<void> {
  const { signal, log } = options
  member.silence.begin(performance.now())
  const known = { hasNextId: false }
  while (!signal.aborted) {
    let isSettled = false
    try {
      if (!known.hasNextId) await ensureNextId(member, nextId)
      known.hasNextId = true
      isSettled = await look(member, options)
    } catch (error) {
      if (signal.aborted) return
      log.warn({ err: error }, 'could not change the members of the control group; retrying')
    }
    if (isSettled) await pause(alignPause(systemClock, IDLE_LOOK_MS), signal, end => member.onMembersChange(end))
    else await sleep(systemClock, LOOK_MS, signal)
  }
}

/**
 * Compares the Raft membership with the member records in the store, and makes at most one step toward them.
 *
 * @returns whether there is nothing to do
 */
async function look(member: RaftMember, options: KeepOptions): Promise<boolean> {
  const { signal, mayLeave, replaceAfterMs, log } = options
  const { node } = member.store
  member.silence.note(performance.now(), node.status().progress)
  if (!member.records.isSynced) return false
  if (await tidyRecords(member)) return false
  const { hardState, progress } = node.status()
  const nowMs = performance.now()
  const silence = { ofMember: (id: NodeId) => member.silence.ofMember(id, nowMs), replaceAfterMs }
  const wanted = toWanted(member).map(one =>
    one.state === 'leaving' && !mayLeave(one.hostId) ? { ...one, state: 'staying' as const } : one,
  )
  const step = nextMembersStep(node.conf, wanted, { id: node.id, commit: hardState.commit, progress, silence })
  if (step === undefined) return true
  if (step.kind === 'change') {
    const { changes, replaced } = step
    log.info({ changes, conf: node.conf }, 'changing the members of the control group')
    if (replaced !== undefined)
      log.warn(
        { member: replaced, node: member.book.get(replaced)?.nodeId, silentMs: Math.round(silence.ofMember(replaced)) },
        'replacing an unreachable voter with another control node (cluster-config.replace-voter-after-ms)',
      )
    await node.changeMembers({ changes, transition: 'auto', context: NO_DATA }, { signal })
  } else if (step.kind === 'transfer') {
    log.info({ to: step.to }, 'transferring leadership before this control node loses its vote')
    await node.transferLeader(step.to, { signal, timeoutMs: TRANSFER_MS })
  }
  return false
}

/**
 * Stores the next unused member id if the store has none. That key is never deleted, so this function writes only on
 * the first leader that a group ever has.
 */
async function ensureNextId(member: RaftMember, nextId: number): Promise<void> {
  if ((await member.store.get(NEXT_ID_KEY)) !== undefined) return
  const next = Math.max(nextId, ...member.listIds().map(id => id + 1))
  await member.store.compareAndSet(NEXT_ID_KEY, 0, String(next))
}

/** Updates the member records in the store from the leader's state. @returns whether anything needed an update */
async function tidyRecords(member: RaftMember): Promise<boolean> {
  const { store, records, book, release } = member
  const inGroup = member.listIds()
  let hasWritten = false
  const write = async (key: string, expected: number, value: string | undefined): Promise<void> => {
    hasWritten = true
    await store.compareAndSet(key, expected, value)
  }
  for (const id of inGroup) {
    const known = book.get(id)
    if (records.get(id) !== undefined || known === undefined) continue
    const { nodeId: node, hostId: host, grpc, raft, sinceMs } = known
    const state = { release, state: 'member' as const, 'is-forced': false }
    const record: MemberRecord = { node, host, grpc, raft, 'since-ms': sinceMs, ...state }
    await write(keyOfMember(id), 0, JSON.stringify(record))
  }
  for (const { id, version, record } of records.all) {
    const isIn = inGroup.includes(id)
    if (!isIn && record.state !== 'joining') {
      await write(keyOfMember(id), version, undefined)
      continue
    }
    const { grpc, raft, sinceMs } = book.get(id) ?? { ...record, sinceMs: record['since-ms'] }
    const state = isIn && record.state === 'joining' ? 'member' : record.state
    const next = JSON.stringify({ ...record, grpc, raft, 'since-ms': sinceMs, state } satisfies MemberRecord)
    if (next !== JSON.stringify(record)) await write(keyOfMember(id), version, next)
  }
  return hasWritten
}

/**
 * Waits for `ms`, or until the signal aborts.
 *
 * @param subscribe registers a callback that ends the pause early, and returns a function that unregisters it
 */
async function pause(ms: number, signal: AbortSignal, subscribe: (end: () => void) => () => void): Promise<void> {
  if (signal.aborted) return
  const { promise, resolve } = Promise.withResolvers<void>()
  const end = (): void => resolve()
  const timer = setTimeout(end, ms)
  const unsubscribe = subscribe(end)
  signal.addEventListener('abort', end)
  await promise
  clearTimeout(timer)
  unsubscribe()
  signal.removeEventListener('abort', end)
}
