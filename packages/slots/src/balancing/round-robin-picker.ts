import type { InstanceEntry } from './instance-entry.ts'
import type { Picker } from './picker.ts'
import { RankPicker } from './rank-picker.ts'

/** Takes instances in turn and skips full ones, as nginx does by default. Expired instances are the last resort. */
export class RoundRobinPicker implements Picker {
  #thisRound = new RankPicker()
  #nextRound = new RankPicker()
  readonly #expired = new RankPicker()
  /** The rank of the last pick. It survives a reset, so that frequent assignments do not favour the first instance. */
  #lastRank = -1

  reset(entries: readonly InstanceEntry[]): void {
    for (const picker of [this.#thisRound, this.#nextRound, this.#expired]) picker.reset(entries)
  }

  add(entry: InstanceEntry): void {
    this.#pickerOf(entry).add(entry)
  }

  remove(entry: InstanceEntry): void {
    this.#pickerOf(entry).remove(entry)
  }

  touch(): void {}

  pick(keepsTurn = false): InstanceEntry | undefined {
    if (keepsTurn) return this.#thisRound.pick() ?? this.#nextRound.pick() ?? this.#expired.pick()
    const entry = this.#thisRound.pick() ?? this.#beginRound()
    if (entry === undefined) return this.#expired.pick()
    this.#thisRound.remove(entry)
    this.#nextRound.add(entry)
    this.#lastRank = entry.rank
    return entry
  }

  #beginRound(): InstanceEntry | undefined {
    const empty = this.#thisRound
    this.#thisRound = this.#nextRound
    this.#nextRound = empty
    return this.#thisRound.pick()
  }

  #pickerOf(entry: InstanceEntry): RankPicker {
    if (entry.isExpired) return this.#expired
    return entry.rank > this.#lastRank ? this.#thisRound : this.#nextRound
  }
}
