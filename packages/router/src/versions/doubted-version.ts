import { BoundedMap } from '@waiter/base'
import { bucketOfCount, isForNewest, readSplitCookie } from '@waiter/services'
import { findPagePath, type HeaderReader, isFromOwnHost, mayLoadPage } from '../http/page-calls.ts'
import type { Selected } from './resolution.ts'
import { withCookie } from './traffic-splitter.ts'

/** The cookie outlasts the probation of a version. */
const COOKIE_SECS = 900
/** The bits of the cookie's value: the visitor is on the former version, and has loaded a page since the first doubt. */
const ON_FORMER = 1
const HAS_PAGE = 2
const KINDS_MAX = 100
const KIND_CHARS_MAX = 300
const PAGE_FILE = /\.(?:m?js|css)$/

export interface Sides {
  readonly newest: Selected
  /** Absent unless the versions have been compared, and the former one still runs. */
  readonly former: Selected | undefined
  /** The share of new visitors that the newest version gets. Absent unless the versions are being compared. */
  readonly percent: number | undefined
}

/**
 * Follows the visitors of a version from the leader's first doubt to the end of its probation. A cookie
 * keeps each of them on one version, and tells their calls from those of pages that another version may have served.
 */
export class DoubtedVersion {
  /** True once the leader has compared the version with the former one. */
  wasCompared = false
  readonly #cookieName: string
  /** The kinds of calls that visitors with a fresh page have made. Their results stand for those of older pages. */
  readonly #judgedKinds = new BoundedMap<string, true>(KINDS_MAX)
  #count = 0

  constructor(cookieName: string) {
    this.#cookieName = cookieName
  }

  pick(head: HeaderReader, { newest, former, percent }: Sides): Selected {
    const mark = readSplitCookie(head.get('cookie'), this.#cookieName)
    const side = (value: number): Selected => (value & ON_FORMER && former) || newest
    const marking = (value: number): Selected =>
      value === mark ? side(value) : withCookie(side(value), `${this.#cookieName}=${value}`, COOKIE_SECS)
    if (mayLoadPage(head)) return marking(HAS_PAGE | (percent === undefined ? 0 : (mark ?? this.#deal(percent))))
    const kind = kindOf(head)
    if (mark !== undefined && mark & HAS_PAGE) {
      this.#judgedKinds.setNewest(kind, true)
      return side(mark)
    }
    if (this.#judgedKinds.has(kind) || belongsToPage(head)) return { ...side(mark ?? 0), isUnjudged: true }
    // The pages may come from elsewhere, so these calls may be all that can show a bad version.
    return percent === undefined ? side(mark ?? 0) : marking(mark ?? this.#deal(percent))
  }

  #deal(percent: number): number {
    return isForNewest(bucketOfCount(this.#count++), { percent }) ? 0 : ON_FORMER
  }
}

/** The calls of a host's own pages are one kind. Other clients are alike only if they make the very same call. */
function kindOf(head: HeaderReader): string {
  return isFromOwnHost(head) ? '' : `${head.method} ${head.path} ${head.get('user-agent')}`.slice(0, KIND_CHARS_MAX)
}

/** Returns true for a page's script or style, and for a call to the page's own path, such as a form or a server action. */
function belongsToPage(head: HeaderReader): boolean {
  const { path = '' } = head
  return findPagePath(head) === path || (PAGE_FILE.test(path) && isFromOwnHost(head))
}
