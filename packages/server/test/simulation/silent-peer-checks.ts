import type { ServiceId } from '@waiter/base'
import { BorrowedSlot, type Slot } from '@waiter/slots'
import type { SimRequest, SimRouter } from './sim-router.ts'
import type { World } from './world.ts'

/** S8: news reach an undisturbed router within this time. */
const NEWS_MS = 3_000
/** S9: within this time the leader also declares a crashed router dead. */
const IDLE_MS = 10_000
const LOAD_CHECK_MS = 1_000
/** Routers repeat their load every 30 s. The rest is for the leader to act on it. */
const CORRECTED_MS = 40_000

/** Whether the leader may still have wrong figures because a report of this router was lost. */
export function isReportMissing(router: SimRouter, nowMs: number): boolean {
  return nowMs < router.lostReportAtMs + CORRECTED_MS
}

/** The invariants about silent hosts, leaving clients and lost reports (README.md, S8 and S9). */
export class SilentPeerChecks {
  readonly #world: World
  /** When a service was last seen without a reachable instance in the assignments. */
  readonly #lackedAtMs = new Map<ServiceId, number>()
  /** When a service last had a request at any router. */
  readonly #usedAtMs = new Map<ServiceId, number>()
  /** When the routers were last others, or not all of them were attached. */
  #changedAtMs = 0
  #routers = ''
  #loadsCheckedAtMs = 0

  constructor(world: World) {
    this.#world = world
  }

  sample(): void {
    const { time, definitions, visited, scheduler } = this.#world
    const routers = this.#world.livingRouters()
    const calm = routers.filter(router => this.#world.isCalm(router, NEWS_MS))
    for (const { id } of definitions) {
      const leased = calm.flatMap(({ table }) => [...(table.get(id)?.leases.keys() ?? [])])
      if (leased.every(instanceId => scheduler.silentHosts.has(instanceId))) this.#lackedAtMs.set(id, time.nowMs)
    }
    const names = routers.map(({ id, agent: { leader } }) => `${id} ${leader.term} ${leader.isConnected}`).join()
    if (names !== this.#routers) this.#changedAtMs = time.nowMs
    this.#routers = names
    if (time.nowMs < this.#loadsCheckedAtMs + LOAD_CHECK_MS) return
    this.#loadsCheckedAtMs = time.nowMs
    const isSettled = (router: SimRouter): boolean =>
      this.#world.isCalm(router, IDLE_MS) && !isReportMissing(router, time.nowMs)
    if (time.nowMs < this.#changedAtMs + IDLE_MS || routers.length === 0 || !routers.every(isSettled)) return
    for (const { id } of [...definitions, ...visited]) this.#checkLoad(id, routers)
  }

  /** A request has ended. */
  noteUse(id: ServiceId): void {
    this.#usedAtMs.set(id, this.#world.time.nowMs)
  }

  /** S8 */
  sentToSilentHost({ router, runtime }: SimRequest, slot: Slot): void {
    const { time, scheduler, checks } = this.#world
    const lenderId = slot instanceof BorrowedSlot ? slot.lenderId : router.id
    const lender = this.#world.livingRouters().find(({ id }) => id === lenderId)
    const isKnown =
      scheduler.silentHosts.givenUpForMs(slot.instanceId) >= NEWS_MS &&
      time.nowMs >= Math.max(this.#lackedAtMs.get(runtime.id) ?? time.nowMs, this.#changedAtMs) + NEWS_MS &&
      lender !== undefined &&
      this.#world.isCalm(lender, NEWS_MS) &&
      this.#world.calmMs(router, lender.process) >= NEWS_MS
    if (isKnown)
      checks.fail('lost host', `${router.id} sends to ${slot.instanceId}, although a reachable instance is assigned`)
  }

  /** S8. The order to abort may have been under way when the host came back. */
  toldToAbortInVain({ router }: SimRequest, { instanceId }: Slot): void {
    const { time, scheduler, checks } = this.#world
    const returnedAtMs = scheduler.silentHosts.returnedAtMs(instanceId)
    const mayBeLate =
      returnedAtMs !== undefined && (time.nowMs < returnedAtMs + NEWS_MS || !this.#world.isCalm(router, NEWS_MS))
    if (!mayBeLate) checks.fail('lost host', `${router.id} is told to abort a request on ${instanceId}, which answers`)
  }

  /** S9 */
  #checkLoad(id: ServiceId, routers: readonly SimRouter[]): void {
    const { time, controls, checks } = this.#world
    if (time.nowMs < (this.#usedAtMs.get(id) ?? 0) + IDLE_MS || routers.some(router => router.outstanding(id) > 0))
      return
    const counted = controls.find(({ name }) => name === routers[0]?.agent.leader.leaderId)?.outstanding(id) ?? 0
    if (counted > 0) checks.fail('load', `the leader counts ${counted} requests of ${id}, and no router has any`)
  }
}
