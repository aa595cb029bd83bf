/**
 * A user's consent that a service may run as that user. It covers one service, or all services of a token while its
 * owner stays the same.
 */
export type ConsentGrant =
  | { readonly mode: 'service'; readonly issuedAtMs: number; readonly serviceId: string }
  | { readonly mode: 'token'; readonly issuedAtMs: number; readonly token: string; readonly owner: string }

/** The content of the consent cookie, in the original Waiter's format. */
export type ConsentContent =
  | readonly ['service', issuedAtMs: number, serviceId: string]
  | readonly ['token', issuedAtMs: number, token: string, owner: string]

export function writeConsent(grant: ConsentGrant): ConsentContent {
  return grant.mode === 'service'
    ? ['service', grant.issuedAtMs, grant.serviceId]
    : ['token', grant.issuedAtMs, grant.token, grant.owner]
}

/** Parses the content of a consent cookie. Returns undefined unless it has the format of `writeConsent`. */
export function readConsent(content: unknown): ConsentGrant | undefined {
  if (!Array.isArray(content)) return undefined
  const [mode, issuedAtMs, name, owner] = content as readonly unknown[]
  if (typeof issuedAtMs !== 'number' || !Number.isSafeInteger(issuedAtMs) || typeof name !== 'string') return undefined
  if (mode === 'service' && content.length === 3) return { mode, issuedAtMs, serviceId: name }
  if (mode === 'token' && content.length === 4 && typeof owner === 'string')
    return { mode, issuedAtMs, token: name, owner }
  return undefined
}

/** Returns true if the grant covers this service of this token and has not expired. */
export function isConsentGiven(
  grant: ConsentGrant,
  request: {
    /** The service that would run as the requester. */
    readonly serviceId: string
    readonly token: string
    readonly owner: string
    readonly nowMs: number
    readonly maxAgeMs: number
  },
): boolean {
  const ageMs = request.nowMs - grant.issuedAtMs
  if (ageMs < 0 || ageMs >= request.maxAgeMs) return false
  return grant.mode === 'service'
    ? grant.serviceId === request.serviceId
    : grant.token === request.token && grant.owner === request.owner
}

/** The request that a browser sends when its user consents. Only Waiter's own page can produce it. */
export interface ConsentPost {
  readonly scheme: string
  readonly authority: string
  readonly origin: string | undefined
  readonly referer: string | undefined
  readonly requestedWith: string | undefined
  readonly mode: string | undefined
  readonly serviceId: string | undefined
  /** The id of the service that the host currently resolves to. Undefined if the host names no token. */
  readonly expectedServiceId: string | undefined
}

/** Returns the reason for rejecting a consent, or undefined if it is valid. */
export function findConsentProblem(post: ConsentPost): string | undefined {
  const { origin, mode } = post
  const own = [`${post.scheme}://${post.authority}`, `https://${post.authority}`].map(text => text.toLowerCase())
  if (origin === undefined || !own.includes(origin.toLowerCase())) return 'Origin is not the same as the host'
  if (!isBelow(post.referer ?? '', origin)) return 'Referer does not start with origin'
  if (post.requestedWith !== 'XMLHttpRequest') return 'Header x-requested-with does not match expected value'
  if (mode !== 'service' && mode !== 'token') return 'Missing or invalid mode'
  if (post.expectedServiceId === undefined) return 'Unable to load description for token'
  if (mode === 'token') return undefined
  if (!post.serviceId) return 'Missing service-id'
  return post.serviceId === post.expectedServiceId ? undefined : 'Invalid service-id for specified token'
}

/** Returns true if the URL belongs to the origin. `https://host.evil.example` does not belong to `https://host`. */
function isBelow(url: string, origin: string): boolean {
  return url.startsWith(origin) && (url.length === origin.length || url.charCodeAt(origin.length) === 0x2f)
}
