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

  /** Returns the live processes of one tree. The list is complete if the tree has a cgroup. */
  readonly of = async (tree: ProcessTree): Promise<readonly ProcessEntry[]> => {
    const snapshot = await this.scan()
    const found = this.sort(snapshot, [tree]).get(tree) ?? []
    const pids = new Set(found.map(({ pid }) => pid))
    const held = (tree.cgroup?.listPids() ?? []).filter(pid => !pids.has(pid))
    const others = held.map(pid => snapshot.get(pid) ?? look(pid)).filter(entry => entry !== null)
    return [...found, ...others.filter(({ isZombie }) => !isZombie)]
  }
}

/** Reads a process that started after the last snapshot. */
function look(pid: number): ProcessEntry | null {
  const stat = readStat(pid)
  return stat === null ? null : { ...stat, sandbox: null }
}
