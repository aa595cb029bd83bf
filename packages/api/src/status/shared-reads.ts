import type { StatusRow } from '@waiter/status'

/** The slices of one long answer keep here what they have read, so that each source is asked only once. */
export interface SharedReads {
  /** The stored records, by key. */
  schedules?: ReadonlyMap<string, string>
  dataDirectories?: ReadonlyMap<string, string>
  temporaryFiles?: ReadonlyMap<string, string>
  /** The rows of an overview that was refreshed for this answer. */
  readonly rows: ReadonlyMap<string, StatusRow>
}
