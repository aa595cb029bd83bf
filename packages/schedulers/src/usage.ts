import { BoundedMap, type ServiceId } from '@waiter/base'

/**
 * The memory and CPU time that the instances of one service have used since the previous report. All fields except the
 * peak are sums over instances, so reports of several hosts or intervals can be added.
 */
export interface ServiceUsage {
  readonly serviceId: ServiceId
  /** The instance time that the figures cover. Instances without figures are left out. */
  readonly measuredMs: number
  readonly cpuMs: number
  /** The time that threads were ready to run, but had no core. Absent if there was none, or it is not known. */
  readonly cpuWaitMs?: number | undefined
  /** Memory in MiB, multiplied by time. Divided by `measuredMs` it is the mean use of one instance. */
  readonly memMbMs: number
  /** The most memory, in MiB, that one of these instances has used since it started. `mem` limits this figure. */
  readonly peakMemMb: number
}

/** The limit on services whose usage is kept for a leader that does not ask. The oldest entry is dropped first. */
const SERVICES_MAX = 20_000

/** Adds up usage, with one entry for each service. */
export class UsageTotals {
  readonly #byService = new BoundedMap<ServiceId, ServiceUsage>(SERVICES_MAX)

  add(usage: ServiceUsage): void {
    const { serviceId } = usage
    const sum = this.#byService.get(serviceId)
    const cpuWaitMs = Math.round(usage.cpuWaitMs ?? 0) + (sum?.cpuWaitMs ?? 0)
    this.#byService.set(serviceId, {
      serviceId,
      measuredMs: Math.round(usage.measuredMs) + (sum?.measuredMs ?? 0),
      cpuMs: Math.round(usage.cpuMs) + (sum?.cpuMs ?? 0),
      ...(cpuWaitMs > 0 && { cpuWaitMs }),
      memMbMs: Math.round(usage.memMbMs) + (sum?.memMbMs ?? 0),
      peakMemMb: Math.max(Math.ceil(usage.peakMemMb), sum?.peakMemMb ?? 0),
    })
  }

  /** Returns the totals, and begins again. */
  take(): readonly ServiceUsage[] {
    const totals = [...this.#byService.values()]
    this.#byService.clear()
    return totals
  }
}

/** Joins the reports of several hosts or platforms. One that fails is left out. */
export async function joinUsage(
  reports: Iterable<Promise<readonly ServiceUsage[]> | undefined>,
): Promise<readonly ServiceUsage[]> {
  const totals = new UsageTotals()
  for (const outcome of await Promise.allSettled(reports))
    if (outcome.status === 'fulfilled') for (const usage of outcome.value ?? []) totals.add(usage)
  return totals.take()
}
