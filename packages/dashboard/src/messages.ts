// What the page and its router exchange. This is no public API: both come from the same release.
import type { Explanation, StatusRow, StatusState } from '@waiter/services/status'

export type Filter = StatusState | 'all' | 'attention'
export type Figure = 'instances' | 'running-requests' | 'waiting-requests' | 'requests' | 'errors'
export type SortKey = Figure | 'median-latency-ms'

export interface ListView {
  readonly kind: 'list'
  /** Only this user's services. Undefined: all. */
  readonly requester: string | undefined
  /** Part of a name or an owner, in lower case. */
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
  /** How the viewer reached the router. */
  readonly baseUrl: string
}

/** What a viewer looks at. Viewers with equal views get the same messages. */
export type View = ListView | ServiceView | { readonly kind: 'cluster' }

export interface Listing {
  /** These two cover all services that the search finds, whatever the filter and the page. */
  readonly counts: Readonly<Record<Filter, number>>
  readonly totals: Readonly<Record<Figure, number>>
  readonly page: number
  readonly pages: number
}

/** What the page uses of `/cluster/members`. */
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

/** The first message of a stream has all parts of its view. Later messages have the parts that changed. */
export interface Parts {
  /** The router's clock, in milliseconds since the epoch. */
  readonly time?: number
  readonly warnings?: readonly string[]
  /** Why the view cannot be read now. The other parts keep their last values. */
  readonly problem?: { readonly message: string; readonly isMissing: boolean } | null
  readonly listing?: Listing
  readonly rows?: readonly StatusRow[]
  readonly status?: StatusRow
  readonly explanation?: Omit<Explanation, 'status'>
  readonly url?: string | null
  /** The viewer is the owner, an editor or an administrator. */
  readonly isOwn?: boolean
  readonly cluster?: Members
}

/** The session data that the document passes to its script. */
export interface Session {
  readonly user: string
  readonly isAdministrator: boolean
  readonly release: string
  readonly node: string
}
