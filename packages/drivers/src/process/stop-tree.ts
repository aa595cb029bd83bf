import { attempt, type Clock, type Logger } from '@waiter/base'
import { waitAtMost } from '@waiter/schedulers/driver'
import { isAlive, type ProcessEntry } from './process-table.ts'
import { type ProcessTree, processKey } from './process-tree.ts'

/**
 * The delay between signalling an instance's processes and first checking whether they have exited. Most have by then.
 */
const POLL_FIRST_MS = 2
const POLL_GROWTH = 1.5
const POLL_MAX_MS = 100
/** A process that survives SIGKILL this long is stuck in the kernel (a dead disk or NFS server), and is logged. */
const UNKILLABLE_WARNING_MS = 10_000

/** The dependencies of {@link stopTree}. */
export interface StopTreeDependencies {
  /** Returns the live processes of the tree. */
  readonly findMembers: (tree: ProcessTree) => Promise<readonly ProcessEntry[]>
  readonly clock: Clock
  readonly log: Logger
  /**
   * Resolves when the main process has exited, which triggers the next check for remaining processes early. Stopping
   * also works if it is absent or never resolves.
   */
  readonly exited?: Promise<unknown>
  /** Whether the scheduler has been closed. If so, no further signal is sent. */
  isClosed(): boolean
  /** Called once if processes are left when the grace period ends, before they get SIGKILL. */
  onForce?(): void
}

/**
 * Stops all processes of a tree: SIGTERM to the group and to members outside it, then SIGKILL after `graceMs`. Resolves
 * with true when all have exited, or with false if the scheduler was closed first.
 */
export async function stopTree(tree: ProcessTree, graceMs: number, deps: StopTreeDependencies): Promise<boolean> {
  const { clock } = deps
  const killAtMs = clock.nowMs() + graceMs
  const terminated = new Set<string>()
  let warnAtMs = killAtMs + UNKILLABLE_WARNING_MS
  let pollMs = POLL_FIRST_MS
  let exited = deps.exited ?? new Promise(() => undefined)
  let isForced = false
  // Signal the group before any scan, which is usually enough. Skip that if its leader is gone: the pid may be reused.
  let groupIsSignalled = tree.pid !== null && tree.startTicks !== null && isAlive(tree.pid, tree.startTicks)
  if (groupIsSignalled) signalGroup(tree, 'SIGTERM')
  for (;;) {
    if (deps.isClosed()) return false
    const members = await deps.findMembers(tree)
    if (members.length === 0) return true
    if (deps.isClosed()) return false
    const nowMs = clock.nowMs()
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
      const pids = members.map(entry => entry.pid)
      deps.log.warn({ pids }, 'processes are still running after SIGKILL; waiting for them to exit')
      warnAtMs = nowMs + UNKILLABLE_WARNING_MS
    }
    const delayMs = nowMs < killAtMs ? Math.min(pollMs, killAtMs - nowMs) : pollMs
    await waitAtMost(clock, delayMs, exited)
    if (tree.pid === null || !isAlive(tree.pid, tree.startTicks ?? 0)) exited = new Promise(() => undefined)
    pollMs = Math.min(pollMs * POLL_GROWTH, POLL_MAX_MS)
  }
}

/** Sends SIGTERM once per process, because a second one makes some programs abort their graceful shutdown. */
function terminateNew(tree: ProcessTree, members: readonly ProcessEntry[], terminated: Set<string>): void {
  for (const entry of members) {
    const key = processKey(entry)
    if (terminated.has(key)) continue
    terminated.add(key)
    if (entry.group !== tree.pid) signalOne(entry.pid, 'SIGTERM') // the group had its signal
  }
}

function signalMembers(tree: ProcessTree, members: readonly ProcessEntry[], signal: NodeJS.Signals): void {
  // Signal the whole group, so that a process cannot escape by forking. The group id cannot be reused while a member is
  // alive.
  if (members.some(entry => entry.group === tree.pid)) signalGroup(tree, signal)
  for (const entry of members) if (entry.group !== tree.pid) signalOne(entry.pid, signal)
}

function signalGroup(tree: ProcessTree, signal: NodeJS.Signals): void {
  if (tree.pid !== null && tree.pid > 1) signalOne(-tree.pid, signal)
}

/** Sends a signal. It ignores a process that has exited or changed its user; the next scan shows what is left. */
function signalOne(pid: number, signal: NodeJS.Signals): void {
  // ESRCH means that the process has exited, and EPERM that it has changed its user.
  attempt(() => process.kill(pid, signal))
}
