/** One change of the map, as a watcher sees it. */
export type KeyValueChange =
  | { readonly kind: 'put'; readonly key: string; readonly value: string; readonly version: number }
  | { readonly kind: 'delete'; readonly key: string; readonly version: number }

/** The changes since a version. */
export type ChangesSince =
  | { readonly kind: 'changes'; readonly changes: readonly KeyValueChange[]; readonly version: number }
  /** The changes are no longer available. List all entries and watch from there. */
  | { readonly kind: 'lagged' }

/** A bounded list of the newest changes, for watchers (rule K7). It is not part of the replicated state. */
export class RecentChanges {
  readonly #maxChanges: number
  #changes: KeyValueChange[] = []
  /** Changes at or below this version are no longer available. */
  #floor: number

  constructor(maxChanges: number, floor: number) {
    this.#maxChanges = maxChanges
    this.#floor = floor
  }

  add(change: KeyValueChange): void {
    this.#changes.push(change)
    // Dropping half of the list at a time keeps the amortized cost of a change constant.
    if (this.#changes.length <= this.#maxChanges * 2) return
    this.#floor = this.#changes[this.#changes.length - this.#maxChanges - 1]!.version
    this.#changes = this.#changes.slice(-this.#maxChanges)
  }

  /** Returns at most `limit` changes after `version` to keys that start with `prefix`, oldest first. */
  since(
    version: number,
    options: { readonly prefix: string; readonly limit: number; readonly now: number },
  ): ChangesSince {
    if (version < this.#floor) return { kind: 'lagged' }
    const found: KeyValueChange[] = []
    // Versions are consecutive, so the position of the first requested change can be computed.
    for (let at = version - this.#floor; at < this.#changes.length; at++) {
      const change = this.#changes[at]!
      if (!change.key.startsWith(options.prefix)) continue
      found.push(change)
      if (found.length === options.limit) return { kind: 'changes', changes: found, version: change.version }
    }
    return { kind: 'changes', changes: found, version: options.now }
  }
}
