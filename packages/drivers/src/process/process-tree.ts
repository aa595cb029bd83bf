import type { Cgroup } from './cgroup.ts'
import type { ProcessEntry, ProcessSnapshot } from './process-table.ts'
import type { ReadWorkplace } from './workplaces.ts'

/** The limit on ancestors visited when walking up from a process. */
const ANCESTORS_MAX = 64

/** The criteria by which a process belongs to an instance. */
export interface ProcessTree {
  /** The instance's main process, leader of its own session and group; null before it is known. */
  readonly pid: number | null
  readonly startTicks: number | null
  /** The cgroup that contains all processes of the instance, if it has one. */
  readonly cgroup?: Cgroup | null
  /** The instance's working directory, which `WAITER_SANDBOX` names in everything it starts. */
  readonly sandbox: string
  /**
   * The processes already known to belong to the instance, by {@link processKey}. They keep belonging to it even if
   * their session and parent change.
   */
  known: ReadonlySet<string>
}

/** Returns a key that identifies a process within one boot. */
export function processKey(entry: { readonly pid: number; readonly startTicks: number }): string {
  return `${entry.pid}@${entry.startTicks}`
}

/**
 * Finds the live processes of every tree in one pass over the snapshot.
 *
 * A process is a member if it is already known as one, is in the instance's session, has the instance's directory in
 * its environment, or has a member as its parent. An orphan without a terminal is also a member if it started after the
 * instance and uses its directory, because many daemons drop their session and environment. Only a cgroup can track a
 * daemon that also leaves the directory before it is seen.
 */
export function findMembers(
  snapshot: ProcessSnapshot,
  trees: Iterable<ProcessTree>,
  readWorkplace: ReadWorkplace = () => null,
): Map<ProcessTree, readonly ProcessEntry[]> {
  const index = indexTrees(snapshot, trees, readWorkplace)
  const members = new Map<ProcessTree, ProcessEntry[]>()
  for (const tree of index.trees) members.set(tree, [])
  for (const entry of snapshot.values()) {
    const owner = findOwner(index, entry)
    if (owner !== null && !entry.isZombie) members.get(owner)?.push(entry)
  }
  for (const [tree, entries] of members) tree.known = new Set(entries.map(processKey))
  return members
}

interface TreeIndex {
  readonly snapshot: ProcessSnapshot
  readonly trees: readonly ProcessTree[]
  /**
   * The pids that become the parent of an orphaned process: init, and any per-user systemd among Waiter's ancestors.
   */
  readonly reapers: ReadonlySet<number>
  /** The start time of the oldest instance's main process, in clock ticks since boot. */
  readonly firstTicks: number
  readonly readWorkplace: ReadWorkplace
  readonly byKnown: ReadonlyMap<string, ProcessTree>
  readonly bySession: ReadonlyMap<number, ProcessTree>
  readonly bySandbox: ReadonlyMap<string, ProcessTree>
  /** The owners that have been decided so far. */
  readonly ownerByPid: Map<number, ProcessTree | null>
}

function indexTrees(snapshot: ProcessSnapshot, trees: Iterable<ProcessTree>, readWorkplace: ReadWorkplace): TreeIndex {
  const byKnown = new Map<string, ProcessTree>()
  const bySession = new Map<number, ProcessTree>()
  const bySandbox = new Map<string, ProcessTree>()
  const all = [...trees]
  for (const tree of all) {
    bySandbox.set(tree.sandbox, tree)
    for (const key of tree.known) byKnown.set(key, tree)
    if (tree.pid === null) continue
    // Ignore the session id if the pid has been reused by a newer process.
    const leader = snapshot.get(tree.pid)
    if (leader === undefined || leader.startTicks === tree.startTicks) bySession.set(tree.pid, tree)
  }
  const firstTicks = Math.min(...all.map(tree => tree.startTicks ?? Number.POSITIVE_INFINITY))
  const reapers = findReapers(snapshot)
  const ownerByPid = new Map<number, ProcessTree | null>()
  return { snapshot, trees: all, reapers, firstTicks, readWorkplace, byKnown, bySession, bySandbox, ownerByPid }
}

function findReapers(snapshot: ProcessSnapshot): ReadonlySet<number> {
  const reapers = new Set([1])
  let ancestor = snapshot.get(process.pid)
  // A snapshot is not atomic, so its parent links may form a cycle.
  for (let steps = 0; ancestor !== undefined && steps < ANCESTORS_MAX; steps++) {
    if (ancestor.name === 'systemd') reapers.add(ancestor.pid)
    ancestor = snapshot.get(ancestor.parentPid)
  }
  return reapers
}

function findOwner(index: TreeIndex, entry: ProcessEntry): ProcessTree | null {
  const { ownerByPid } = index
  const decided = ownerByPid.get(entry.pid)
  if (decided !== undefined) return decided
  ownerByPid.set(entry.pid, null) // ends cycles, which a snapshot taken over time may show
  if (entry.pid === process.pid) return null
  const owner =
    index.byKnown.get(processKey(entry)) ??
    (entry.sandbox === null ? undefined : index.bySandbox.get(entry.sandbox)) ??
    ownerBySession(index, entry) ??
    ownerByWorkplace(index, entry) ??
    ownerByParent(index, entry)
  ownerByPid.set(entry.pid, owner)
  return owner
}

function ownerBySession(index: TreeIndex, entry: ProcessEntry): ProcessTree | undefined {
  const tree = index.bySession.get(entry.session)
  return tree !== undefined && entry.startTicks >= (tree.startTicks ?? 0) ? tree : undefined
}

function ownerByWorkplace(index: TreeIndex, entry: ProcessEntry): ProcessTree | undefined {
  // Do not mistake a person's shell in the instance's directory, or its commands, for processes of the instance. Unlike
  // a daemon, they have a terminal or a live parent.
  if (entry.terminal !== 0 || entry.startTicks < index.firstTicks || !index.reapers.has(entry.parentPid))
    return undefined
  const tree = index.bySandbox.get(index.readWorkplace(entry) ?? '')
  return tree?.startTicks != null && entry.startTicks >= tree.startTicks ? tree : undefined
}

function ownerByParent(index: TreeIndex, entry: ProcessEntry): ProcessTree | null {
  const parent = entry.parentPid > 1 ? index.snapshot.get(entry.parentPid) : undefined
  return parent === undefined ? null : findOwner(index, parent)
}
