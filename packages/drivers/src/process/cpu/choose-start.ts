import { OwnerShares } from '@waiter/base'

/**
 * A start holds up other services until it has used this much CPU time, or has reached this age. So one that computes
 * for ever delays them only once.
 */
const HOLDS_OTHERS_CPU_MS_MAX = 2_000
const HOLDS_OTHERS_MS_MAX = 10_000

/** An instance that has been admitted, and is not healthy yet. */
export interface UnfinishedStart<Service> {
  readonly service: Service
  /** Whether its service had no other instance on this host when it was admitted. */
  readonly isFirst: boolean
  /** The part of a core that it uses or waits for, from 0 to 1. */
  readonly load: number
  readonly cpuMs: number
  readonly ageMs: number
}

export interface StartChoice<Service> {
  /** The cores that Waiter may use. With a quota they may be a fraction. */
  readonly cores: number
  /** The cores that nothing but starts uses. */
  readonly freeCores: number
  readonly starts: readonly UnfinishedStart<Service>[]
  /** The services that lack an instance, in the order of their turns. */
  readonly waiting: Iterable<Service>
  hasInstance(service: Service): boolean
  ownerOf(service: Service): string
}

/**
 * Chooses the service that may start an instance now, if there is one.
 *
 * A first instance has requests that nobody else can answer, so it waits only while other first instances take all
 * cores and its owner has a share of them. A further instance waits for a core that is free. If other work fills the
 * cores, each service still gets one start at a time, as long as there are fewer starts than cores. The overdue
 * starts of other services do not count.
 */
export function chooseStart<Service>(choice: StartChoice<Service>): Service | undefined {
  const { cores, freeCores, starts, waiting, hasInstance, ownerOf } = choice
  const shares = new OwnerShares(Math.max(1, Math.round(cores)))
  let load = 0
  let firstLoad = 0
  const overdueLoads = new Map<Service, number>()
  const ownLoads = new Map<Service, number>()
  for (const start of starts) {
    ownLoads.set(start.service, (ownLoads.get(start.service) ?? 0) + start.load)
    if (start.cpuMs >= HOLDS_OTHERS_CPU_MS_MAX || start.ageMs >= HOLDS_OTHERS_MS_MAX)
      overdueLoads.set(start.service, (overdueLoads.get(start.service) ?? 0) + start.load)
    else {
      load += start.load
      if (!start.isFirst) continue
      firstLoad += start.load
      shares.take(ownerOf(start.service), Math.ceil(start.load))
    }
  }
  if (!hasRoom(firstLoad, cores))
    return Array.from(waiting).find(service => !hasInstance(service) && shares.hasRoom(ownerOf(service)))
  let further: Service | undefined
  for (const service of waiting) {
    if (!hasInstance(service)) return service
    const isStarting = !hasRoom(ownLoads.get(service) ?? 0, 1)
    const usableCores = isStarting ? Math.min(cores, freeCores) : cores
    if (hasRoom(load + (overdueLoads.get(service) ?? 0), usableCores)) further ??= service
  }
  return further
}

function hasRoom(load: number, cores: number): boolean {
  return Math.round(load) < Math.max(1, Math.round(cores))
}
