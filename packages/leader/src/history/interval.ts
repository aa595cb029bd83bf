import type { Millis } from '@waiter/base'
import type { ManagedService } from '../services/managed-service.ts'
import type { Coverage } from './file-plan.ts'
import { absorbRow, addRow, emptyRow, INTERVAL_MS, type Row } from './row.ts'
import { ALL_SERVICES, type Label, type Series } from './series.ts'

/** The rows of ten seconds, until they are in a file. */
export class Interval implements Coverage {
  readonly writer: string
  readonly fromMs: Millis
  readonly toMs: Millis
  readonly level = 0
  readonly rows: Map<ManagedService, Row> = new Map()
  /** Has the spans of all instances together. The other sums are computed from the rows. */
  readonly all: Row
  /** The time at which each token was deleted. */
  readonly deletions: Map<string, Millis> = new Map()

  constructor(writer: string, fromMs: Millis) {
    this.writer = writer
    this.fromMs = fromMs
    this.toMs = fromMs + INTERVAL_MS
    this.all = emptyRow(fromMs)
  }

  rowOf(service: ManagedService): Row {
    return this.rows.getOrInsertComputed(service, () => emptyRow(this.fromMs))
  }

  /** @param labelOf returns undefined for a service that is not wanted */
  *series(labelOf: (service: ManagedService) => Label | undefined): Generator<Series> {
    const sum = emptyRow(this.fromMs)
    absorbRow(sum, this.all)
    for (const [service, row] of this.rows) {
      addRow(sum, row)
      const label = labelOf(service)
      if (label !== undefined) yield { label, rows: [row] }
    }
    yield { label: { serviceId: ALL_SERVICES, tokens: [] }, rows: [sum] }
    for (const [name, deletedMs] of this.deletions) yield { label: { tokens: [[name, 0]], deletedMs }, rows: [] }
  }
}
