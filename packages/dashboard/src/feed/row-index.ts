import { compareRows, type StatusRow } from '@waiter/services/status'

/** Holds a row for as long as it keeps its owner and its place in the order. */
export interface Cell {
  row: StatusRow
  /** The place among all rows, or `REMOVED`. */
  rank: number
}

export interface RowChange {
  readonly changed: Iterable<StatusRow>
  readonly removed: readonly string[]
}

/** Some of the rows, in order. The index keeps `cells` up to date until `release`. */
export interface Selection {
  cells: readonly Cell[]
  readonly matches: (row: StatusRow) => boolean
}

const REMOVED = -1

/** Keeps all rows sorted. Most changes affect only the load, and cost one assignment regardless of the selections. */
export class RowIndex {
  readonly #byName = new Map<string, Cell>()
  readonly #selections = new Set<Selection>()
  #sorted: readonly Cell[] = []

  /** @param matches must not depend on the load */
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

  /** The lists are almost in order, so sorting takes linear time. */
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
