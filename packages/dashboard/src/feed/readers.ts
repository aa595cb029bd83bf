import type { Explanation, StatusRow } from '@waiter/status'
import type { ListView, Members, Parts, ServiceView, Setup, View } from '../messages.ts'
import { choosePlotted, listPage } from './list-page.ts'
import type { RowChange, RowIndex } from './row-index.ts'

/** The router's data sources for the dashboard. */
export interface Sources {
  readonly overview: {
    readonly rows: ReadonlyMap<string, StatusRow>
    readonly warnings: readonly string[]
    /** False until this router has received service status from a leader. Until then it has no status rows to show. */
    readonly isInformed: boolean
    refresh(): Promise<void>
    subscribe(listener: (change: RowChange) => void): () => void
    isOwn(requester: string, row: StatusRow): boolean
    showTo(requester: string, row: StatusRow): StatusRow
    explain(name: string, requester: string): Promise<Explanation>
  }
  /** @param baseUrl the URL at which the viewer reaches this router */
  setupOf(row: StatusRow, baseUrl: string): Promise<Setup>
  markTags(token: string): string
  members(): Promise<Members>
  warnings(): readonly string[]
}

/** Reads the current data of one view on each update. */
export interface Reader {
  /** @param views the number of views that are open on this router */
  read(views: number): Parts | Promise<Parts>
  close?(): void
}

/**
 * The most updates for which a service page reuses the explanation of the service's state while only its load changes.
 * Each explanation costs a call to the leader, so it is reused for as many updates as there are open views, up to this
 * limit.
 */
const EXPLANATION_READS_MAX = 30
/** The cached list of cluster members is reused for at most this many dashboard updates before it is fetched again. */
const MEMBERS_READS_MAX = 3
const EXPLAINED = [
  'state',
  'needs-attention',
  'cause',
  'instances',
  'wanted-instances',
  'service-id',
  'wanted-version',
] as const

export function openReader(view: View, sources: Sources, index: RowIndex): Reader {
  if (view.kind === 'list') return openList(view, sources, index)
  if (view.kind === 'service') return openService(view, sources)
  return openCluster(sources)
}

function openCluster(sources: Sources): Reader {
  let age = Number.POSITIVE_INFINITY
  return {
    read: async views => {
      if (++age < Math.min(views, MEMBERS_READS_MAX)) return {}
      const cluster = await sources.members()
      age = 0
      return { cluster }
    },
  }
}

function openList(view: ListView, { overview }: Sources, index: RowIndex): Reader {
  const { requester, search } = view
  const isFound = (text: string): boolean => search === '' || text.toLowerCase().includes(search)
  const selection = index.select(
    row => (isFound(row.name) || isFound(row.owner)) && (requester === undefined || overview.isOwn(requester, row)),
  )
  return {
    read: () => {
      if (!overview.isInformed) return {}
      const { listing, rows } = listPage(selection.cells, view)
      return {
        listing,
        // All viewers share the list of all services, so it names no routes.
        rows: requester === undefined ? rows : rows.map(row => overview.showTo(requester, row)),
        plotted: choosePlotted(selection.cells, overview.rows.size),
      }
    },
    close: () => index.release(selection),
  }
}

function openService({ name, requester, baseUrl }: ServiceView, { overview, setupOf, markTags }: Sources): Reader {
  let explained: StatusRow | undefined
  let age = Number.POSITIVE_INFINITY
  return {
    read: async views => {
      const [row, tagsMark] = [overview.rows.get(name), markTags(name)]
      const isRecent = ++age < Math.min(views, EXPLANATION_READS_MAX)
      if (isRecent && row !== undefined && EXPLAINED.every(key => row[key] === explained?.[key]))
        return { status: overview.showTo(requester, row), tagsMark }
      age = Number.POSITIVE_INFINITY
      const { status, ...explanation } = await overview.explain(name, requester)
      explained = status
      // Do not cache the explanation of a starting service: startup progress does not change its status row, so nothing
      // would invalidate the cache.
      if (status.state !== 'starting' && explanation.deployment?.state !== 'starting') age = 0
      const setup = await setupOf(status, baseUrl)
      return { status, explanation, setup, tagsMark, isOwn: overview.isOwn(requester, status) }
    },
  }
}
