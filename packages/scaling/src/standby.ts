/**
 * Chooses the idle instances that stay on standby within a host's memory budget. An instance is worth the waiting that
 * it is expected to save: its start time, multiplied by the rate at which its service is woken.
 */

/** A service that starts faster than this gains too little from standby. */
export const STANDBY_START_SECONDS_MIN = 0.25
/** An instance that keeps using more than this share of a core without requests does not stay on standby. */
export const STANDBY_CPUS_MAX = 0.05
/** The weight that older sleeps keep after each wake, so that a history covers about the last 16 sleeps. */
const FADING = 15 / 16
/** Every history starts with one assumed sleep of this length, so that a single early wake does not outrank all others. */
const ASSUMED_SLEEP_SECONDS = 3_600

/**
 * The past sleeps of a service, with exponential decay. A sleep lasts from the decision to stop the last instance until
 * an instance is needed again, whether or not one stayed on standby.
 */
export interface SleepHistory {
  readonly wakes: number
  readonly sleptSeconds: number
}

export const NO_SLEEPS: SleepHistory = { wakes: 0, sleptSeconds: 0 }

export function recordSleep({ wakes, sleptSeconds }: SleepHistory, seconds: number): SleepHistory {
  return { wakes: wakes * FADING + 1, sleptSeconds: sleptSeconds * FADING + seconds }
}

export interface StandbyCandidate {
  readonly memMb: number
  readonly startSeconds: number
  readonly history: SleepHistory
  /** When the present sleep began. */
  readonly sinceSeconds: number
}

/** Returns the seconds of waiting that an instance is expected to save per second and MiB. It falls during a sleep. */
function worthOf({ memMb, startSeconds, history, sinceSeconds }: StandbyCandidate, nowSeconds: number): number {
  const sleptSeconds = ASSUMED_SLEEP_SECONDS + history.sleptSeconds + (nowSeconds - sinceSeconds)
  return (startSeconds * (1 + history.wakes)) / sleptSeconds / Math.max(1, memMb)
}

/** Orders instances by the waiting that they save per MiB, least useful first. */
export function rankStandby<Candidate extends StandbyCandidate>(
  candidates: Iterable<Candidate>,
  nowSeconds: number,
): Candidate[] {
  return [...candidates].sort((a, b) => worthOf(a, nowSeconds) - worthOf(b, nowSeconds))
}

/** Returns the instances that must stop. The most useful ones get the budget first, and smaller ones fill the rest. */
export function chooseStandbyStops<Candidate extends StandbyCandidate>(
  candidates: readonly Candidate[],
  budgetMb: number,
  nowSeconds: number,
): readonly Candidate[] {
  if (candidates.reduce((sum, { memMb }) => sum + memMb, 0) <= budgetMb) return []
  const stops: Candidate[] = []
  let freeMb = budgetMb
  for (const candidate of rankStandby(candidates, nowSeconds).reverse()) {
    if (candidate.memMb <= freeMb) freeMb -= candidate.memMb
    else stops.push(candidate)
  }
  return stops
}
