import { type ProcessEntry, type ProcessSnapshot, ProcessTable, readStat } from './process-table.ts'
import { findMembers, type ProcessTree } from './process-tree.ts'
import { Workplaces } from './workplaces.ts'

/** Finds the processes of instances. */
export class Members {
  readonly #table = new ProcessTable()
  readonly #workplaces: Workplaces

  /** @param sandboxOf the directory of an instance that a path leads to or into */
  constructor(sandboxOf: (path: string) => string | null) {
    this.#workplaces = new Workplaces(sandboxOf)
  }

  /** A look at all processes of the machine that began after this call. */
  scan(): Promise<ProcessSnapshot> {
    return this.#table.scan()
  }

  /** The living processes of every tree, from one look, without asking cgroups. */
  sort(snapshot: ProcessSnapshot, trees: Iterable<ProcessTree>): Map<ProcessTree, readonly ProcessEntry[]> {
    this.#workplaces.prune(snapshot)
    return findMembers(snapshot, trees, this.#workplaces.read)
  }

  /** The living processes of one tree now: all, if it has a cgroup. */
  readonly of = async (tree: ProcessTree): Promise<readonly ProcessEntry[]> => {
    const snapshot = await this.scan()
    const found = this.sort(snapshot, [tree]).get(tree) ?? []
    const pids = new Set(found.map(({ pid }) => pid))
    const held = (tree.cgroup?.listPids() ?? []).filter(pid => !pids.has(pid))
    const others = held.map(pid => snapshot.get(pid) ?? look(pid)).filter(entry => entry !== null)
    return [...found, ...others.filter(({ isZombie }) => !isZombie)]
  }
}

/** At one that has been started since the last look at all. */
function look(pid: number): ProcessEntry | null {
  const stat = readStat(pid)
  return stat === null ? null : { ...stat, sandbox: null }
}
