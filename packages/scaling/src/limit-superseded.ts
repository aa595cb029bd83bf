export interface LimitSupersededInput {
  /** Requests in flight or waiting. */
  readonly outstanding: number
  readonly concurrencyLevel: number
  /** Until this time the version may be needed at its present size: it had requests lately, or it is being held. */
  readonly keepsSizeUntilMs: number
  /** Until this time requests may fall back to the version, so it keeps one instance. */
  readonly keepsOneUntilMs: number
  /** True if no request can fall back to the version, or if its successor has stopped and it has had no request since. */
  readonly isOutlived: boolean
  readonly nowMs: number
}

export interface SupersededLimit {
  /** The most instances that the version may have, whatever its scaling policy wants. Undefined means no limit. */
  readonly instancesMax: number | undefined
  /** When the limit changes if no input does. */
  readonly untilMs: number
}

/** Limits the instances of a version that a newer one has replaced (rules O1 to O4). */
export function limitSuperseded(input: LimitSupersededInput): SupersededLimit {
  const { keepsSizeUntilMs, keepsOneUntilMs, isOutlived, nowMs } = input
  if (!isOutlived && nowMs < keepsSizeUntilMs) return { instancesMax: undefined, untilMs: keepsSizeUntilMs }
  const needed = Math.ceil(input.outstanding / input.concurrencyLevel)
  if (!isOutlived && nowMs < keepsOneUntilMs) return { instancesMax: Math.max(1, needed), untilMs: keepsOneUntilMs }
  return { instancesMax: needed, untilMs: Number.POSITIVE_INFINITY }
}
