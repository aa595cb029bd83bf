import { isRunning, type StartedWaiter } from '@waiter/testkit'
import { readCpuMs, readOwnMib } from './read-process.ts'

const ROLES = ['router', 'control'] as const
type Role = (typeof ROLES)[number]

/** Adds up the CPU time of Waiter's processes. A killed process counts up to its last sample. */
export class ProcessCosts {
  readonly #waiter: StartedWaiter
  readonly #cpuMsByPid = new Map<number, number>()
  readonly #totals = { router: { cpuMs: 0, peakMib: 0 }, control: { cpuMs: 0, peakMib: 0 } }
  readonly #pids: Record<Role, readonly number[]> = { router: [], control: [] }
  readonly #beganMs = performance.now()
  #sampledMs = this.#beganMs
  /** The memory of all routers and control processes at the last sample. */
  totalMib = 0

  constructor(waiter: StartedWaiter) {
    this.#waiter = waiter
    for (const pid of ROLES.flatMap(role => this.#findPids(role))) this.#cpuMsByPid.set(pid, readCpuMs(pid))
  }

  /** Returns for each role the cores that it has used since the last sample, and its largest process. */
  sample(): Record<string, number> {
    const elapsedMs = performance.now() - this.#sampledMs
    this.#sampledMs += elapsedMs
    this.totalMib = 0
    const figures: Record<string, number> = {}
    for (const role of ROLES) {
      let [usedMs, largestMib] = [0, 0]
      for (const pid of this.#findPids(role)) {
        const [cpuMs, mib] = [readCpuMs(pid), Math.round(readOwnMib(pid))]
        // A process that has just been killed has no memory, and has lost the time of most of its threads.
        if (Number.isNaN(mib)) continue
        usedMs += cpuMs - (this.#cpuMsByPid.get(pid) ?? 0)
        this.#cpuMsByPid.set(pid, cpuMs)
        this.totalMib += mib
        largestMib = Math.max(largestMib, mib)
      }
      const total = this.#totals[role]
      this.#totals[role] = { cpuMs: total.cpuMs + usedMs, peakMib: Math.max(total.peakMib, largestMib) }
      figures[`${role}Cores`] = Number((usedMs / elapsedMs).toFixed(3))
      figures[`${role}Mib`] = largestMib
    }
    return figures
  }

  /** A search of all processes would hold up the load, so it happens only after one has ended. */
  #findPids(role: Role): readonly number[] {
    if (this.#pids[role].filter(isRunning).length < this.#waiter.nodes.length)
      this.#pids[role] = this.#waiter.processes(role).map(({ pid }) => pid)
    return this.#pids[role]
  }

  /** The cores that routers and control processes have used together, on average. */
  get cores(): number {
    return (this.#totals.router.cpuMs + this.#totals.control.cpuMs) / (this.#sampledMs - this.#beganMs)
  }

  summarize(): Record<string, unknown> {
    const cores = (cpuMs: number): number => Number((cpuMs / (this.#sampledMs - this.#beganMs)).toFixed(2))
    return Object.fromEntries(
      Object.entries(this.#totals).map(([role, { cpuMs, peakMib }]) => [role, { cores: cores(cpuMs), peakMib }]),
    )
  }
}
