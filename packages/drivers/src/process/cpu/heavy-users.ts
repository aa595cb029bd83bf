import { OwnerShares } from '@waiter/base'
import type { HostCpu } from './host-cpu.ts'

/** A user is heavy from this part of their share on. Below 1, so that users who compete for a full host all are. */
const HEAVY_PART = 0.75
/** A user with at most this part of the highest peak is light, even while Waiter leaves the users very little. */
const HEAVIEST_PART = 0.5
/** The part of a user's peak that remains after one look, so that a heavy user does not turn light by giving way. */
const KEPT_PART = 0.9
/** `OwnerShares` counts whole units. */
const UNITS_PER_CORE = 1_000

interface Look {
  readonly atMs: number
  readonly idleMs: number | null
  readonly usedMs: ReadonlyMap<string, number>
}

/**
 * Finds the users who take all of their share of the CPU. Equal weights are fair over a second, but a short request of a
 * light user would wait behind a heavy user's processes many times. So heavy users give way, which costs them nothing
 * but what the others use within their shares.
 */
export class HeavyUsers {
  readonly #cpu: HostCpu
  #last: Look | undefined
  #peaks: ReadonlyMap<string, number> = new Map()

  constructor(cpu: HostCpu) {
    this.#cpu = cpu
  }

  /** @param usedMs the CPU time of each user so far */
  find(usedMs: ReadonlyMap<string, number>, atMs: number): ReadonlySet<string> {
    const last = this.#last
    const look = usedMs.size === 0 ? undefined : { atMs, idleMs: this.#cpu.readIdleMs(), usedMs }
    this.#last = look
    if (look === undefined || last === undefined || usedMs.size === 1 || atMs <= last.atMs) {
      this.#peaks = new Map()
      return new Set()
    }
    const toUnits = (ms: number): number => (Math.max(0, ms) * UNITS_PER_CORE) / (atMs - last.atMs)
    // Users share what Waiter and other programs have left.
    let available = look.idleMs === null ? Number.POSITIVE_INFINITY : toUnits(look.idleMs - (last.idleMs ?? 0))
    const peaks = new Map<string, number>()
    for (const [user, ms] of usedMs) {
      const used = toUnits(ms - (last.usedMs.get(user) ?? 0))
      available += used
      peaks.set(user, Math.floor(Math.max(used, (this.#peaks.get(user) ?? 0) * KEPT_PART)))
    }
    this.#peaks = peaks
    const shares = new OwnerShares(Math.min(available, this.#cpu.cores * UNITS_PER_CORE))
    for (const [user, peak] of peaks) shares.take(user, peak)
    const least = Math.max(...peaks.values()) * HEAVIEST_PART
    const heavy = [...peaks].filter(([user, peak]) => peak > least && peak > HEAVY_PART * (peak + shares.roomFor(user)))
    return new Set(heavy.map(([user]) => user))
  }
}
