/** The table of what a snapshot contains, inside a page that people write. */
import { STORED_KINDS } from '@waiter/services'
import { withGeneratedPart } from './generated-part.ts'
import { renderTable } from './markdown-table.ts'

const RESTORES = { replace: 'replaces them', add: 'adds the missing ones', merge: "merges them with the cluster's" }

export function withSnapshotContent(page: string): string {
  const rows = STORED_KINDS.flatMap(({ content, restore }) => (restore ? [[content, RESTORES[restore]]] : []))
  const table = renderTable(['a snapshot contains', 'a restore'], rows)
  return withGeneratedPart(page, 'packages/services/src/store-keys.ts', table)
}
