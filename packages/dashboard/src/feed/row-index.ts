import { compareRows, type StatusRow } from '@waiter/status'

/**
 * Holds one service's status row in the sorted lists. An update replaces the row in place, unless it changes the
 * service's owner or sort position.
 */
export interface Cell {
  row: StatusRow
  /** The row's position in the sort order, or `REMOVED`. */
  rank: number
}

export interface RowChange {
  readonly changed: Iterable<StatusRow>
  readonly removed: readonly string[]
}

/** A sorted subset of the rows. The index keeps `cells` up to date until `release` is called. */
export interface Selection {
  cells: readonly Cell[]
  readonly matches: (row: StatusRow) => boolean
}

const REMOVED = -1

/**
 * Keeps the status rows of all services sorted. Most updates change only a row's load figures, and cost one assignment
 * however many filtered lists contain the row.
 */
export class RowIndex {
  readonly #byName = new Map<string, Cell>()
  readonly #selections = new Set<Selection>()
  #sorted: readonly Cell[] = []

  /** @param matches the row filter, which must not depend on load figures */
  select(matches: Selection['matches']): Selection {
    const selection = { matches, cells: this.#sorted.filter(cell => matches(cell.row)) }
    this.#selections.add(selection)
    return selection
  }

  release(selection: Selection): void {
    this.#selections.delete(selection)
  }

  apply({ changed, removed }: RowChange): void {
    const added: Cell[] = []
    for (const row of changed) {
      const known = this.#byName.get(row.name)
      if (known?.row.owner === row.owner && compareRows(known.row, row) === 0) {
        known.row = row
        continue
      }
      const cell = { row, rank: 0 }
      this.#remove(row.name)
      this.#byName.set(row.name, cell)
      added.push(cell)
    }
    for (const name of removed) this.#remove(name)
    if (added.length > 0 || removed.length > 0) this.#reorder(added)
  }

  #remove(name: string): void {
    const cell = this.#byName.get(name)
    if (cell !== undefined) cell.rank = REMOVED
    this.#byName.delete(name)
  }

  /** Adds new rows to the sorted lists and sorts them again. The lists are almost sorted, so this takes linear time. */
  #reorder(added: readonly Cell[]): void {
    const join = (old: readonly Cell[], fresh: readonly Cell[]) =>
      old.concat(fresh).filter(cell => cell.rank !== REMOVED)
    this.#sorted = join(this.#sorted, added).sort((one, other) => compareRows(one.row, other.row))
    this.#sorted.forEach((cell, rank) => {
      cell.rank = rank
    })
    for (const selection of this.#selections) {
      const matching = added.filter(cell => selection.matches(cell.row))
      selection.cells = join(selection.cells, matching).sort((one, other) => one.rank - other.rank)
    }
  }
}
