import type { InstanceId, Millis } from '@waiter/base'
import { type BusyFacts, decideJobWait, type JobWait, saysBusy } from '@waiter/scaling'
import { type BusyCheck, busyCheckOf, isSingleInstance, type TokenRecord } from '@waiter/services'
import type { ManagedService } from '../services/managed-service.ts'
import type { TrackedInstance } from '../services/tracked-instance.ts'
import { askBusy } from '../state/ask-busy.ts'
import type { LeaderState } from '../state/leader-state.ts'
import { drainLimitsOf } from './lock-drain.ts'

/** What is known of one instance since it has had to make way. */
interface Wait {
  readonly instanceId: InstanceId
  readonly sinceMs: Millis
  last: BusyFacts['last']
  wasBusy: boolean
  isAsking: boolean
  /** How long requests have waited for another version in all, and since when they do at present. */
  waitedMs: number
  waitingSinceMs: Millis | undefined
}

export interface JobWaitFacts {
  readonly token: TokenRecord | undefined
  /** True if the token's lock wants the service to end. */
  readonly mustStop: boolean
  /** True if requests wait for the version that replaces the service, so routers do not send them to this one. */
  readonly isAwaited: boolean
}

/**
 * Keeps a single instance in service while it has a job, although it must make way for another version or for its own
 * replacement. A drain would refuse every request for that long. The result is the service's `needs.jobWait`.
 */
export class JobWaits {
  readonly #state: LeaderState
  readonly #waits = new WeakMap<ManagedService, Wait>()

  constructor(state: LeaderState) {
    this.#state = state
  }

  /** Call it after each event of the lock, and every second while `needs.jobWait` is set. */
  review(service: ManagedService, facts: JobWaitFacts): void {
    const instance = this.#findLeaving(service, facts)
    if (instance === undefined) this.#waits.delete(service)
    const jobWait = instance && this.#decide(service, instance, facts)
    const before = service.needs.jobWait
    service.needs.jobWait = jobWait
    if (nameOf(jobWait) === nameOf(before)) return
    if (instance !== undefined && jobWait !== undefined && jobWait.kind !== 'unknown') {
      const reason = `The instance goes on serving, and waits for ${jobWait.name}.`
      service.journal.note('instance-stays', reason, this.#state.clock, instance.instanceId)
    }
    this.#state.touch(service)
  }

  /** Returns how long requests have waited for the version that replaces the service. Its drain has that much less. */
  waitedMs(service: ManagedService): number {
    return this.#waits.get(service)?.waitedMs ?? 0
  }

  /** Returns the instance that must make way, if it can serve meanwhile. */
  #findLeaving(service: ManagedService, { mustStop }: JobWaitFacts): TrackedInstance | undefined {
    if (!isSingleInstance(service.definition.core) || service.deletion !== undefined) return undefined
    if (service.isWithdrawn || service.hasOnlyDeletedTokens) return undefined
    const { clock, settings } = this.#state
    const instance = service.reachable().find(({ state }) => state === 'healthy')
    if (instance === undefined || mustStop) return instance
    const { ids } = service.expired(clock.nowMs(), settings.suspectAfterFailures)
    return ids.has(instance.instanceId) ? instance : undefined
  }

  #decide(service: ManagedService, instance: TrackedInstance, { token, isAwaited }: JobWaitFacts): JobWait | undefined {
    const nowMs = this.#state.clock.nowMs()
    const wait = this.#waitOf(service, instance, nowMs)
    wait.waitedMs += nowMs - (wait.waitingSinceMs ?? nowMs)
    wait.waitingSinceMs = isAwaited ? nowMs : undefined
    const check = busyCheckOf(service.definition.effective)
    const jobWait = decideJobWait({
      call: service.loads.runningCall,
      areCallsKnown: nowMs >= this.#state.settledAtMs || !token?.schedule?.some(entry => 'call' in entry),
      busy: check && { check, sinceMs: wait.sinceMs, last: wait.last },
      wasBusy: wait.wasBusy,
      patienceMs: drainLimitsOf(this.#state, token, wait.waitedMs).spareMs,
      nowMs,
    })
    if (jobWait?.asks && check !== undefined && !wait.isAsking) void this.#ask(service, instance, check, wait)
    return jobWait
  }

  #waitOf(service: ManagedService, { instanceId }: TrackedInstance, sinceMs: Millis): Wait {
    const known = this.#waits.get(service)
    if (known?.instanceId === instanceId) return known
    const wait = { instanceId, sinceMs, wasBusy: false, isAsking: false, waitedMs: 0 }
    const fresh: Wait = { ...wait, last: undefined, waitingSinceMs: undefined }
    this.#waits.set(service, fresh)
    return fresh
  }

  async #ask(service: ManagedService, instance: TrackedInstance, check: BusyCheck, wait: Wait): Promise<void> {
    wait.isAsking = true
    const answer = await askBusy(this.#state, service, instance, check)
    wait.isAsking = false
    wait.wasBusy ||= saysBusy(answer)
    wait.last = { answer, atMs: this.#state.clock.nowMs() }
    this.#state.touch(service)
  }
}

function nameOf(jobWait: JobWait | undefined): string | undefined {
  return jobWait?.kind === 'unknown' ? '' : jobWait?.name
}
