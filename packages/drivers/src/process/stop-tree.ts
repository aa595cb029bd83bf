import type { Logger } from '@waiter/base'
import type { Timers } from '@waiter/schedulers'
import { waitAtMost } from '@waiter/schedulers/driver'
import { isAlive, type ProcessEntry } from './process-table.ts'
import { processKey, type ProcessTree } from './process-tree.ts'

/** First look after a signal; most processes die within it. */
const POLL_FIRST_MS = 2
const POLL_GROWTH = 1.5
const POLL_MAX_MS = 100
/** A process that survives SIGKILL this long sits in the kernel (a dead disk or NFS server): say so. */
const UNKILLABLE_WARNING_MS = 10_000

/** The dependencies of {@link stopTree}. */
export interface StopTreeDependencies {
  /** Everything of the tree that lives. */
  readonly findMembers: (tree: ProcessTree) => Promise<readonly ProcessEntry[]>
  readonly timers: Timers
  readonly log: Logger
  /** Resolves when the main process has exited; an early wake-up, not a condition. */
  readonly exited: Promise<unknown>
  /** True when the scheduler has been closed: give up without touching anything more. */
  isClosed(): boolean
  /** Called once if processes are left when the grace period ends, before they get SIGKILL. */
  onForce?(): void
}

/**
 * Stops everything that belongs to a tree: SIGTERM to the whole group and to members outside it, SIGKILL after
 * `graceMs`. Resolves with true when nothing of it runs any more, with false when the scheduler closed meanwhile.
 */
export async function stopTree(tree: ProcessTree, graceMs: number, deps: StopTreeDependencies): Promise<boolean> {
  const { timers } = deps
  const killAtMs = timers.nowMs() + graceMs
  const terminated = new Set<string>()
  let warnAtMs = killAtMs + UNKILLABLE_WARNING_MS
  let pollMs = POLL_FIRST_MS
  let exited = deps.exited
  let isForced = false
  // At once and before any scan: the common case ends with this. Not when the leader is gone: its number may be another's.
  let groupIsSignalled = tree.pid !== null && tree.startTicks !== null && isAlive(tree.pid, tree.startTicks)
  if (groupIsSignalled) signalGroup(tree, 'SIGTERM')
  for (;;) {
    if (deps.isClosed()) return false
    const members = await deps.findMembers(tree)
    if (members.length === 0) return true
    if (deps.isClosed()) return false
    const nowMs = timers.nowMs()
    if (nowMs >= killAtMs) {
      if (!isForced) deps.onForce?.()
      isForced = true
      signalMembers(tree, members, 'SIGKILL')
    } else {
      if (!groupIsSignalled && members.some(entry => entry.group === tree.pid)) signalGroup(tree, 'SIGTERM')
      groupIsSignalled = true
      terminateNew(tree, members, terminated)
    }
    if (nowMs >= warnAtMs) {
      deps.log.warn({ pids: members.map(entry => entry.pid) }, 'processes survive SIGKILL; still waiting')
      warnAtMs = nowMs + UNKILLABLE_WARNING_MS
    }
    const delayMs = nowMs < killAtMs ? Math.min(pollMs, killAtMs - nowMs) : pollMs
    await waitAtMost(timers, delayMs, exited)
    if (tree.pid === null || !isAlive(tree.pid, tree.startTicks ?? 0)) exited = new Promise(() => undefined)
    pollMs = Math.min(pollMs * POLL_GROWTH, POLL_MAX_MS)
  }
}

/** SIGTERM once per process: a second one makes some programs give up their orderly end. */
function terminateNew(tree: ProcessTree, members: readonly ProcessEntry[], terminated: Set<string>): void {
  for (const entry of members) {
    const key = processKey(entry)
    if (terminated.has(key)) continue
    terminated.add(key)
    if (entry.group !== tree.pid) signalOne(entry.pid, 'SIGTERM') // the group had its signal
  }
}

function signalMembers(tree: ProcessTree, members: readonly ProcessEntry[], signal: NodeJS.Signals): void {
  // The group is signalled as one, so that a process that forks all the time cannot outrun it. Its number cannot have
  // been given to anybody else while a member lives.
  if (members.some(entry => entry.group === tree.pid)) signalGroup(tree, signal)
  for (const entry of members) if (entry.group !== tree.pid) signalOne(entry.pid, signal)
}

function signalGroup(tree: ProcessTree, signal: NodeJS.Signals): void {
  if (tree.pid !== null && tree.pid > 1) signalOne(-tree.pid, signal)
}

/** Sends a signal; a process that is gone, or that changed its user, is not an error here: the next scan tells. */
function signalOne(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal)
  } catch {
    // ESRCH: gone. EPERM: not ours any more.
  }
}
