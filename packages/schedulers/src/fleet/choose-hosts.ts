/** The capacity of a host. */
export interface HostCapacity {
  readonly cpus: number
  readonly memMb: number
}

/** A host's load, as input for placement. The figures are requested resources, not actual usage. */
export interface HostLoad {
  readonly hostId: string
  readonly capacity: HostCapacity
  readonly requestedCpus: number
  readonly requestedMemMb: number
  /** The number of instances of the service being placed. */
  readonly instances: number
  /** The number of its instances that are stopping, and so still use memory. */
  readonly stopping?: number
  /** Whether the service recently failed to start on this host. */
  readonly isAvoided: boolean
  /** Whether this host has been given the service's code for a move. */
  readonly isPrepared?: boolean
}

/** The resources that one instance requests. */
export interface PlaceDemand {
  readonly cpus: number
  readonly memMb: number
  /** True if the service's own instances on a host should not declare more memory than the host has. */
  readonly mustFit?: boolean
}

/**
 * Chooses a host for each of `count` instances of one service, one at a time. The criteria, in order:
 *
 * 1. With `mustFit`, hosts that lack the memory for one more of the service's own instances come last.
 * 2. Hosts where the service recently failed to start come after the others.
 * 3. Hosts with free capacity come before full ones. If all are full, the least overcommitted one is chosen, because a
 *    service must start and requested resources are rarely used in full.
 * 4. Hosts with fewer instances of the service come first, so that losing a host loses few of them.
 * 5. Less loaded hosts come first. A host that has been prepared for a move of the service counts as the least loaded.
 * 6. The lowest host id breaks ties.
 *
 * @returns the number of instances for each host that gets any; empty if there are no hosts
 */
export function chooseHosts(
  hosts: readonly HostLoad[],
  count: number,
  demand: PlaceDemand,
): ReadonlyMap<string, number> {
  const loads = new Map(hosts.map(host => [host.hostId, host]))
  const chosen = new Map<string, number>()
  for (let placed = 0; placed < count && loads.size > 0; placed++) {
    const [best] = [...loads.values()].sort((a, b) => compareHosts(a, b, demand))
    if (best === undefined) break
    chosen.set(best.hostId, (chosen.get(best.hostId) ?? 0) + 1)
    loads.set(best.hostId, {
      ...best,
      instances: best.instances + 1,
      requestedCpus: best.requestedCpus + demand.cpus,
      requestedMemMb: best.requestedMemMb + demand.memMb,
    })
  }
  return chosen
}

/** Whether the host has memory for one more instance of the service, if no other service ran there. */
export function holdsAnother({ capacity, instances, stopping = 0 }: HostLoad, memMb: number): boolean {
  return (instances + stopping + 1) * memMb <= capacity.memMb
}

function compareHosts(a: HostLoad, b: HostLoad, demand: PlaceDemand): number {
  const holdsA = holdsAnother(a, demand.memMb)
  if (demand.mustFit && holdsA !== holdsAnother(b, demand.memMb)) return holdsA ? -1 : 1
  if (a.isAvoided !== b.isAvoided) return a.isAvoided ? 1 : -1
  const fillA = fillWith(a, demand)
  const fillB = fillWith(b, demand)
  const isFullA = fillA > 1
  const isFullB = fillB > 1
  if (isFullA !== isFullB) return isFullA ? 1 : -1
  const byFill = Number(b.isPrepared ?? false) - Number(a.isPrepared ?? false) || fillA - fillB
  const bySpread = a.instances - b.instances
  return (isFullA ? byFill || bySpread : bySpread || byFill) || (a.hostId < b.hostId ? -1 : 1)
}

/** Returns the higher of CPU and memory utilization with this instance added. 1 means full. */
function fillWith({ capacity, requestedCpus, requestedMemMb }: HostLoad, { cpus, memMb }: PlaceDemand): number {
  return Math.max(
    (requestedCpus + cpus) / Math.max(capacity.cpus, Number.EPSILON),
    (requestedMemMb + memMb) / Math.max(capacity.memMb, Number.EPSILON),
  )
}
