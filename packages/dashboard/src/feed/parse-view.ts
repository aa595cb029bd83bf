import type { Filter, SortKey, View } from '../messages.ts'

const FILTERS: readonly Filter[] = ['attention', 'failing', 'starting', 'running', 'idle']
const SORT_KEYS: readonly SortKey[] = [
  'instances',
  'running-requests',
  'waiting-requests',
  'requests',
  'errors',
  'median-latency-ms',
  'p99-delay-ms',
]

export interface Visitor {
  readonly requester: string
  readonly isAdministrator: boolean
  readonly baseUrl: string
}

/** Parses the query of the page's URL. Unknown values get defaults, so that old bookmarks still work. */
export function parseView(query: URLSearchParams, { requester, isAdministrator, baseUrl }: Visitor): View {
  const name = query.get('service')
  if (name) return { kind: 'service', name, requester, baseUrl }
  if (query.get('view') === 'cluster') return { kind: 'cluster' }
  const page = Number(query.get('page'))
  return {
    kind: 'list',
    requester: isAdministrator || query.get('owners') === 'all' ? undefined : requester,
    search: (query.get('search') ?? '').trim().toLowerCase(),
    filter: FILTERS.find(filter => filter === query.get('filter')) ?? 'all',
    sort: SORT_KEYS.find(key => key === query.get('sort')),
    page: Number.isSafeInteger(page) && page > 0 ? page : 1,
  }
}
