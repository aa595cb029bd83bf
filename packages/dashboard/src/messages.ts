// The messages between the dashboard page and its router. They are not a public API, as both come from the same
// release.
import type { CertificateStatus, Explanation, StatusRow, StatusState } from '@waiter/status'

export type Filter = StatusState | 'all' | 'attention'
export type Figure = 'instances' | 'running-requests' | 'waiting-requests' | 'requests' | 'errors'
export type SortKey = Figure | 'median-latency-ms' | 'p99-delay-ms'

export interface ListView {
  readonly kind: 'list'
  /** Restricts the list to this user's services. If undefined, all services are listed. */
  readonly requester: string | undefined
  /** The lower-case search text, which is matched against names and owners. */
  readonly search: string
  readonly filter: Filter
  readonly sort: SortKey | undefined
  /** The page number, starting at 1. */
  readonly page: number
}

export interface ServiceView {
  readonly kind: 'service'
  readonly name: string
  readonly requester: string
  /** The base URL at which the viewer reached the router. */
  readonly baseUrl: string
}

/**
 * The dashboard screen that a browser has open, such as the service list. Browsers with the same view get the same
 * messages.
 */
export type View = ListView | ServiceView | { readonly kind: 'cluster' }

export interface Listing {
  /** `counts` and `totals` cover all services that match the search, regardless of the filter and the page. */
  readonly counts: Readonly<Record<Filter, number>>
  readonly totals: Readonly<Record<Figure, number>>
  readonly page: number
  readonly pages: number
  /** The idle services that the list collapses: their number, and the names of the first ones. */
  readonly collapsed: { readonly count: number; readonly names: readonly string[] }
}

export interface Setting {
  readonly name: string
  readonly value: string
  /** `default` covers profiles, too. An `override` changes a running service without a new version. */
  readonly source: 'written' | 'default' | 'override'
}

/** A name under which a token answers. */
export interface HostName {
  readonly name: string
  /** Null for a wildcard, which is not an address. */
  readonly url: string | null
  readonly certificate: CertificateStatus | null
}

/** The size of an instance in one version of a token. */
export interface Size {
  /** When the version was written. */
  readonly sinceMs: number
  readonly mem: number | null
  readonly cpus: number | null
}

/** How a token or a service is set up. Every user may read it, because it has no values of variables. */
export interface Setup {
  readonly settings: readonly Setting[]
  /** The names in `env`. */
  readonly variables: readonly string[]
  /** The first entry is the address to open. */
  readonly hosts: readonly HostName[]
  /** The sizes of the versions that were not withdrawn, newest first. */
  readonly sizes: readonly Size[]
  /** The uploaded release or the image of each version that has one, by the version's etag. */
  readonly releases: Readonly<Record<string, string>>
}

/** The fields of `/cluster/members` that the page uses. */
export interface Members {
  readonly leader: string | null
  readonly term: number
  readonly 'commit-index': number
  readonly members: readonly {
    readonly node: string
    readonly host: string
    readonly address: string
    readonly role: string
    readonly release: string
    readonly 'leader?': boolean
    readonly 'active?': boolean
    readonly 'match-index': number
  }[]
  readonly hosts: readonly {
    readonly host: string
    readonly contact: string
    readonly instances: number
    readonly 'drains?': boolean
    readonly 'left?': boolean
  }[]
  readonly routers: readonly {
    readonly id: string
    readonly node: string
    readonly url: string
    readonly 'drains?': boolean
  }[]
}

/**
 * The data of a dashboard view, divided into parts that are updated separately. The first message of a stream has all
 * parts, and later messages have only those that changed.
 */
export interface Parts {
  /** The router's clock, in milliseconds since the epoch. */
  readonly time?: number
  readonly warnings?: readonly string[]
  /** Why the view cannot be read now. The other parts keep their last values. */
  readonly problem?: { readonly message: string; readonly isMissing: boolean } | null
  readonly listing?: Listing
  /** The tokens that the list's plots add up. Null if they show the whole cluster. */
  readonly plotted?: readonly string[] | null
  readonly rows?: readonly StatusRow[]
  readonly status?: StatusRow
  readonly explanation?: Omit<Explanation, 'status'>
  readonly setup?: Setup
  /** A text that changes with the token's tags, so that the page reads them again. */
  readonly tagsMark?: string
  /** True if the logged-in user is the token's owner or editor, or an administrator. */
  readonly isOwn?: boolean
  readonly cluster?: Members
}

/** The details of the logged-in user's session, which the HTML page passes to the dashboard's script. */
export interface Session {
  readonly user: string
  readonly isAdministrator: boolean
  readonly release: string
  readonly node: string
}
