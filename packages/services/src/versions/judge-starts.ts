/** Two failed starts are required, because one may be a fluke and a withdrawn version is not retried automatically. */
const FAILED_STARTS_MIN = 2
/** The number of failed instances that counts as a crash loop even while other instances are healthy. */
const CRASHES_MIN = 3

/** What has become of the instances since the new version was started. */
export interface StartFacts {
  readonly healthy: number
  readonly failed: number
  /** The deployment error that keeps instances from starting, or null. */
  readonly problem: string | null
  readonly failedOfPredecessor: number
  /** True if a release step of the new version has succeeded. */
  readonly hasMigrated: boolean
}

/** Returns the reason why a new version is in a crash loop (rule J1), or undefined if it is not. */
export function findCrashLoop(facts: StartFacts): string | undefined {
  const { healthy, failed, problem, failedOfPredecessor, hasMigrated } = facts
  if (healthy === 0 && problem !== null && failed >= FAILED_STARTS_MIN)
    return `${failed} of its instances failed, and it has no healthy one: ${problem}`
  if (hasMigrated || failed < CRASHES_MIN || failed <= failedOfPredecessor) return undefined
  return `${failed} instances failed since it was started; of the version before it, ${failedOfPredecessor}.`
}
