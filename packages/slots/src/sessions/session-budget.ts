import type { SessionTable } from './session-table.ts'
import { SESSIONS_TOTAL_MAX } from './session-types.ts'

/** The tables are counted once in this many writes, because counting visits every service. */
const WRITES_PER_COUNT = 1_000

/**
 * Limits the sessions of all services in one process (rule T4). Only the largest tables lose sessions, so a flood at
 * some services ends no session of a small one.
 */
export class SessionBudget {
  readonly #listTables: () => readonly SessionTable[]
  readonly #totalMax: number
  #writes = 0

  constructor(listTables: () => readonly SessionTable[], totalMax: number = SESSIONS_TOTAL_MAX) {
    this.#listTables = listTables
    this.#totalMax = totalMax
  }

  /** Call this after each write to a table. */
  noteWrite(): void {
    this.#writes = (this.#writes + 1) % WRITES_PER_COUNT
    if (this.#writes > 0) return
    const tables = this.#listTables().toSorted((a, b) => a.size - b.size)
    // The writes until the next count need room, too.
    let left = this.#totalMax - WRITES_PER_COUNT
    for (const [at, table] of tables.entries()) {
      table.shrinkTo(Math.floor(left / (tables.length - at)))
      left -= table.size
    }
  }
}
