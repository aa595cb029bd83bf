import type { CancelTimer, Clock, InstanceId } from '@waiter/base'
import { PROBE_PAUSE_SECONDS } from '@waiter/scaling'
import type { CallInstance } from '@waiter/schedulers'

/** A wait grows in steps of this length. Two and five of them just pass the 0.09 s and the 0.225 s of rule H15. */
const STEP_MS = 46

type Call = (onConnected: () => void, signal: AbortSignal) => ReturnType<CallInstance>

interface OpenProbe {
  readonly instanceId: InstanceId
  readonly abort: AbortController
  waitedMs: number
  cancelStep?: CancelTimer
}

/** The state of the health check that the leader sends to a service under pressure. There is only one at a time. */
export class InstanceProbe {
  readonly #clock: Clock
  #open: OpenProbe | undefined
  #dueAtMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** For how long the instance has had the open probe, or 0. A leader that cannot connect learns nothing. */
  get waitedSeconds(): number {
    return (this.#open?.waitedMs ?? 0) / 1_000
  }

  /** The instance that has the open probe. */
  get instanceId(): InstanceId | undefined {
    return this.#open?.instanceId
  }

  /** Makes the call, unless a probe is open or the last one has only just ended. */
  send(instanceId: InstanceId, call: Call): void {
    if (this.#open !== undefined || this.#clock.nowMs() < this.#dueAtMs) return
    const open: OpenProbe = { instanceId, abort: new AbortController(), waitedMs: 0 }
    this.#open = open
    void call(() => this.#countStep(open), open.abort.signal).then(() => {
      if (this.#open === open) this.#end()
    })
  }

  abort(): void {
    if (this.#open === undefined) return
    this.#open.abort.abort()
    this.#end()
  }

  #end(): void {
    this.#open?.cancelStep?.()
    this.#open = undefined
    this.#dueAtMs = this.#clock.nowMs() + PROBE_PAUSE_SECONDS * 1_000
  }

  /**
   * The event loop reads its sockets between a timer and `soon`, so an answer that has arrived ends the probe before the
   * step counts. The time by which a timer is late never counts.
   */
  #countStep(open: OpenProbe): void {
    open.cancelStep = this.#clock.schedule(STEP_MS, () => {
      this.#countStep(open)
      this.#clock.soon(() => {
        open.waitedMs += STEP_MS
      })
    })
  }
}
