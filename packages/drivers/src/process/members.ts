import { type ProcessEntry, type ProcessSnapshot, ProcessTable, readStat } from './process-table.ts'
import { findMembers, type ProcessTree } from './process-tree.ts'
import { Workplaces } from './workplaces.ts'

/** Finds the processes of instances. */
export class Members {
  readonly #table = new ProcessTable()
  readonly #workplaces: Workplaces

  /** @param sandboxOf returns the instance directory that contains a path */
  constructor(sandboxOf: (path: string) => string | null) {
    this.#workplaces = new Workplaces(sandboxOf)
  }

  /** Returns a snapshot of all processes that was taken after this call. */
  scan(): Promise<ProcessSnapshot> {
    return this.#table.scan()
  }

  /**
   * Assigns the live processes in a snapshot of `/proc` to the instances (process trees) that they belong to. Cgroup
   * membership is not consulted.
   */
  sort(snapshot: ProcessSnapshot, trees: Iterable<ProcessTree>): Map<ProcessTree, readonly ProcessEntry[]> {
    this.#workplaces.prune(snapshot)
    return findMembers(snapshot, trees, this.#workplaces.read)
  }

  /**
   * Returns the live processes of one tree. The list is complete if the tree has a cgroup. The processes of other
   * instances are not read again then, because the cgroup shows if one of their pids has passed to this tree.
   */
  readonly of = async (tree: ProcessTree): Promise<readonly ProcessEntry[]> => {
    if (tree.cgroup != null) {
      const snapshot = await this.#table.scan(tree.sandbox)
      const held = tree.cgroup.listPids()
      const found = this.#find(snapshot, tree, held)
      const isCurrent = (pid: number): boolean => (snapshot.get(pid)?.sandbox ?? tree.sandbox) === tree.sandbox
      if ([tree.pid ?? 0, ...held, ...found.map(({ pid }) => pid)].every(isCurrent)) return found
    }
    return this.#find(await this.scan(), tree, tree.cgroup?.listPids() ?? [])
  }

  /** @param held the pids in the tree's cgroup */
  #find(snapshot: ProcessSnapshot, tree: ProcessTree, held: readonly number[]): readonly ProcessEntry[] {
    const found = this.sort(snapshot, [tree]).get(tree) ?? []
    const pids = new Set(found.map(({ pid }) => pid))
    const others = held
      .filter(pid => !pids.has(pid))
      .map(pid => snapshot.get(pid) ?? look(pid))
      .filter(entry => entry !== null)
    return [...found, ...others.filter(({ isZombie }) => !isZombie)]
  }
}

/** Reads a process that started after the last snapshot. */
function look(pid: number): ProcessEntry | null {
  const stat = readStat(pid)
  return stat === null ? null : { ...stat, sandbox: null }
}
