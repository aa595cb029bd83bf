import { HISTORY_TOKENS_MAX, type StatusRow } from '@waiter/status'
import type { Filter, Listing, ListView } from '../messages.ts'
import type { Cell } from './row-index.ts'

/** The number of rows per page, which limits what a browser receives however many services there are. */
const PAGE_ROWS = 50
/** The names of the plotted tokens are part of a URL, which load balancers limit. */
const PLOTTED_CHARS_MAX = 4_000

/** Returns one page of rows, with the totals over all rows. */
export function listPage(
  cells: readonly Cell[],
  { filter, sort, page: wanted }: ListView,
): { listing: Listing; rows: readonly StatusRow[] } {
  let shown = cells.filter(({ row }) => isShown(row, filter))
  const resting = filter === 'all' ? cells.filter(({ row }) => isResting(row)) : []
  const collapsed = { count: resting.length, names: resting.slice(0, PAGE_ROWS).map(({ row }) => row.name) }
  if (sort !== undefined) shown = shown.toSorted((one, other) => (other.row[sort] ?? 0) - (one.row[sort] ?? 0))
  const pages = Math.max(1, Math.ceil(shown.length / PAGE_ROWS))
  const page = Math.min(wanted, pages)
  const rows = shown.slice((page - 1) * PAGE_ROWS, page * PAGE_ROWS).map(cell => cell.row)
  return { listing: { ...sum(cells), page, pages, collapsed }, rows }
}

/** Returns the tokens whose sum the list plots, or null if the list has all services or `/history` cannot add it up. */
export function choosePlotted(cells: readonly Cell[], servicesInAll: number): readonly string[] | null {
  if (cells.length === 0 || cells.length === servicesInAll || cells.length > HISTORY_TOKENS_MAX) return null
  if (cells.some(({ row }) => row.kind !== 'token')) return null
  const names = cells.map(({ row }) => row.name).sort()
  return encodeURIComponent(names.join()).length > PLOTTED_CHARS_MAX ? null : names
}

function isShown(row: StatusRow, filter: Filter): boolean {
  if (filter === 'all') return !isResting(row)
  return filter === 'attention' ? row['needs-attention'] : row.state === filter
}

/** Returns true if a service is idle, and its row has nothing else to say. */
function isResting(row: StatusRow): boolean {
  // The tags of an idle token may run.
  return (
    row.state === 'idle' &&
    row['wanted-instances'] + row.instances === 0 &&
    !row['needs-attention'] &&
    !row.cause &&
    !row.errors
  )
}

function sum(cells: readonly Cell[]): Pick<Listing, 'counts' | 'totals'> {
  const counts = { all: cells.length, attention: 0, failing: 0, starting: 0, running: 0, idle: 0 }
  const totals = { instances: 0, 'running-requests': 0, 'waiting-requests': 0, requests: 0, errors: 0 }
  for (const { row } of cells) {
    counts[row.state] += 1
    if (row['needs-attention']) counts.attention += 1
    totals.instances += row.instances
    totals['running-requests'] += row['running-requests']
    totals['waiting-requests'] += row['waiting-requests']
    totals.requests += row.requests ?? 0
    totals.errors += row.errors ?? 0
  }
  return { counts, totals }
}
