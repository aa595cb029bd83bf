import type { InstanceId, RouterId } from '@waiter/base'
import type { SessionInstance } from '@waiter/protocol'
import { type HeldSessions, SessionTable } from '@waiter/slots'

const NOBODY: readonly RouterId[] = []

/** The sessions of one service with `affinity`, as far as this router knows them. */
export class ServiceSessions implements HeldSessions {
  readonly table: SessionTable = new SessionTable()
  /** The instances for which sessions may wait, each with the other routers that have its slots. */
  #lenders = new Map<InstanceId, readonly RouterId[]>()
  readonly #uses = new Map<InstanceId, { open: number; endedAtMs: number }>()

  /** Applies the leader's list of the instances that keep their sessions. */
  apply(instances: readonly SessionInstance[]): void {
    const before = this.#lenders
    this.#lenders = new Map(instances.map(({ instanceId, lenderIds }) => [instanceId, lenderIds]))
    this.table.dropInstances(instanceId => before.has(instanceId) && !this.keeps(instanceId))
    for (const [instanceId, { open }] of this.#uses)
      if (open === 0 && !this.keeps(instanceId)) this.#uses.delete(instanceId)
  }

  keeps(instanceId: InstanceId): boolean {
    return this.#lenders.has(instanceId)
  }

  lendersOf(instanceId: InstanceId): readonly RouterId[] {
    return this.#lenders.get(instanceId) ?? NOBODY
  }

  /** Counts the start (1) or the end (-1) of a request that belongs to one of the instance's sessions. */
  count(instanceId: InstanceId, change: 1 | -1, nowMs: number): void {
    const use = this.#uses.get(instanceId) ?? { open: 0, endedAtMs: nowMs }
    use.open += change
    use.endedAtMs = nowMs
    this.#uses.set(instanceId, use)
  }

  /** Returns for how long the sessions of each instance have been idle here. Only an open request gives 0. */
  idleMs(nowMs: number): ReadonlyMap<InstanceId, number> {
    const idleMs = new Map<InstanceId, number>()
    for (const [instanceId, { open, endedAtMs }] of this.#uses)
      idleMs.set(instanceId, open > 0 ? 0 : Math.max(1, Math.floor(nowMs - endedAtMs)))
    return idleMs
  }
}
