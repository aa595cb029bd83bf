import type { InstanceId, Millis } from '@waiter/base'
import { type BusyFacts, permitsStop } from '@waiter/scaling'
import { type BusyCheck, busyCheckOf } from '@waiter/services'
import type { ManagedService } from '../services/managed-service.ts'
import type { Deletion, Removal } from '../services/service-ending.ts'
import type { TrackedInstance } from '../services/tracked-instance.ts'
import { askBusy } from '../state/ask-busy.ts'
import type { LeaderState } from '../state/leader-state.ts'

/** The busy checks of one instance since it last could get a request. */
interface Inquiry {
  readonly sinceMs: Millis
  /** The removal or deletion during which the instance is asked. Undefined while routers may still use the instance. */
  readonly leaving: Removal | Deletion | undefined
  last: BusyFacts['last']
  isAsking: boolean
}

/** Asks the instances of one service whether they are busy, and forgets the answers that a request may have outdated. */
export class BusyChecks {
  readonly #state: LeaderState
  readonly #service: ManagedService
  readonly #inquiries = new Map<InstanceId, Inquiry>()

  constructor(state: LeaderState, service: ManagedService) {
    this.#state = state
    this.#service = service
  }

  /** Drops the answers of instances that have ended, or that may have had a request since they were first asked. */
  forgetOutdated(): void {
    const { instances, ledger, lastModifiedMs } = this.#service
    for (const [instanceId, { sinceMs }] of this.#inquiries) {
      const mayBeUsed = lastModifiedMs > sinceMs && ledger.find(instanceId) !== undefined
      if (mayBeUsed || instances.get(instanceId)?.endedAtMs !== null) this.#inquiries.delete(instanceId)
    }
  }

  /** Returns undefined if the instance is not to be asked: it has never served, or its host is lost. */
  factsOf(
    record: TrackedInstance,
    leaving: Removal | Deletion | undefined,
    deadlineMs: Millis,
    nowMs: Millis,
  ): BusyFacts | undefined {
    const check = busyCheckOf(this.#service.definition.effective)
    if (check === undefined || record.healthyAtMs === null || record.reported.hostContact !== undefined)
      return undefined
    const { sinceMs, last } = this.#inquiryOf(record.instanceId, leaving, nowMs)
    return { check, sinceMs, deadlineMs, last }
  }

  /** Sends a question unless one is on its way. The answer causes a review of the service. */
  ask(record: TrackedInstance, check: BusyCheck, leaving: Removal | Deletion | undefined, nowMs: Millis): void {
    const inquiry = this.#inquiryOf(record.instanceId, leaving, nowMs)
    this.#inquiries.set(record.instanceId, inquiry)
    if (inquiry.isAsking) return
    inquiry.isAsking = true
    void askBusy(this.#state, this.#service, record, check).then(answer => {
      inquiry.isAsking = false
      inquiry.last = { answer, atMs: this.#state.clock.nowMs() }
      this.#state.touch(this.#service)
    })
  }

  /** An answer from before the routers released the instance proves nothing, but a running limit goes on counting. */
  #inquiryOf(instanceId: InstanceId, leaving: Removal | Deletion | undefined, nowMs: Millis): Inquiry {
    const known = this.#inquiries.get(instanceId)
    if (known !== undefined && known.leaving === leaving) return known
    const wasBusy = known?.last !== undefined && !permitsStop(known.last.answer)
    return { sinceMs: wasBusy ? known.sinceMs : nowMs, leaving, last: undefined, isAsking: false }
  }
}
