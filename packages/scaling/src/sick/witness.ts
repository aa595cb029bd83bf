import type { InstanceId, Millis } from '@waiter/base'
import type { Outcomes } from './results.ts'

/** A good answer speaks against the failures that come up to this much later. */
const VOUCHES_MS = 10_000

/** What one router has seen of a service's only instance (rule K10). */
export class Witness {
  /** The instance that has answered well last, unless the router has had only failures there since. */
  #answeredBy: InstanceId | undefined
  #answeredAtMs: Millis = 0
  #failuresInRow = 0
  /** When the router's failures in a row last grew. */
  accusedAtMs: Millis = Number.NEGATIVE_INFINITY

  /**
   * @param failuresInRow includes the failures of other routers on the slots that this one has lent them
   * @param known the instances whose ids are in memory anyway, so that a report's copy need not be kept
   */
  add(
    outcomes: readonly (Outcomes & { readonly instanceId: InstanceId })[],
    failuresInRow: number,
    nowMs: Millis,
    known?: ReadonlyMap<InstanceId, { readonly instanceId: InstanceId }>,
  ): void {
    if (failuresInRow > this.#failuresInRow) this.accusedAtMs = nowMs
    this.#failuresInRow = failuresInRow
    for (const { instanceId, answered, otherAnswers, failed } of outcomes) {
      const hasAnswers = answered + otherAnswers > 0
      if (failed > 0 && (!hasAnswers || failuresInRow > 0)) {
        if (instanceId === this.#answeredBy) this.#answeredBy = undefined
      } else if (hasAnswers) {
        if (instanceId !== this.#answeredBy) this.#answeredBy = known?.get(instanceId)?.instanceId ?? instanceId
        this.#answeredAtMs = nowMs
      }
    }
  }

  /** Returns true if the instance works for this router, so that failures up to `accusedAtMs` lie with another one. */
  vouchesFor(instanceId: InstanceId, accusedAtMs: Millis): boolean {
    return instanceId === this.#answeredBy && accusedAtMs < this.#answeredAtMs + VOUCHES_MS
  }
}
