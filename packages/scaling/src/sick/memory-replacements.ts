/** So many young instances in a row are replaced before one must show that its growth does not end. */
const UNPROVEN_MAX = 3
/** The replacement of an older instance is too rare to be a loop. */
const YOUNG_MS = 3_600_000

/**
 * Decides whether an instance that has grown towards its `mem` is replaced (rule K9). A cache that stops growing just
 * below the limit looks like a leak until then, and each successor would fill it again.
 */
export class MemoryReplacements {
  #unproven = 0

  /** @param wasAnyKilled true if an instance of the service has been killed for its memory */
  admit(ageMs: number, wasAnyKilled: boolean): boolean {
    if (wasAnyKilled || ageMs >= YOUNG_MS) return true
    if (this.#unproven >= UNPROVEN_MAX) return false
    this.#unproven += 1
    return true
  }
}
