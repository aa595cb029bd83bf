import { hash } from 'node:crypto'
import type { HeaderPair, SealedBox } from '@waiter/auth'
import { BoundedMap } from '@waiter/base'
import { type Descriptor, SESSION_COOKIE_PREFIX, splitCookieName } from '@waiter/services'
import type { SessionPlace } from '@waiter/slots'

/** The limit on the value of a session cookie, which holds the ids of a service and an instance. */
export const SESSION_COOKIE_CHARS_MAX = 1_024
/** Limits the cache of decrypted cookies. */
const OPENED_MAX = 10_000
/** A sibling domain can set cookies with the same name. Only this many are decrypted for one request. */
const NAMESAKES_MAX = 4
/** A shared cache must not store the cookie, or it would send all of its clients to one instance. */
const PRIVATE: HeaderPair = ['cache-control', 'private']

/**
 * Writes and reads the cookies that name a session's instance. A cookie is encrypted and bound to its token. It grants
 * nothing: the request passes all checks first, and the cookie only chooses among the instances that it may reach.
 */
export class SessionCookies {
  readonly #box: SealedBox
  readonly #opened = new BoundedMap<string, SessionPlace & { readonly scope: string }>(OPENED_MAX)

  constructor(box: SealedBox) {
    this.#box = box
  }

  /** Returns the instance that a `cookie` header names, or undefined if it has no valid cookie for these tokens. */
  read(cookies: string | undefined, descriptor: Descriptor): SessionPlace | undefined {
    if (cookies === undefined) return undefined
    const { scope, prefix } = namesOf(descriptor)
    const entries = cookies.split(';').map(entry => entry.trim())
    for (const entry of entries.filter(one => one.startsWith(prefix)).slice(0, NAMESAKES_MAX)) {
      const place = this.#open(entry.slice(prefix.length), scope)
      if (place !== undefined) return place
    }
    return undefined
  }

  /** Returns the response headers that begin a session. The cookie lasts until the browser closes. */
  write({ serviceId, instanceId }: SessionPlace, descriptor: Descriptor, isHttps: boolean): readonly HeaderPair[] {
    const { scope, prefix } = namesOf(descriptor)
    // Pages of other sites need the cookie too, but browsers accept `SameSite=None` only with `Secure`.
    const reach = isHttps ? 'Secure; SameSite=None' : 'SameSite=Lax'
    const value = this.#box.seal([serviceId, instanceId], scope)
    return [['set-cookie', `${prefix}${value}; Path=/; HttpOnly; ${reach}`], PRIVATE]
  }

  #open(value: string, scope: string): SessionPlace | undefined {
    const known = this.#opened.get(value)
    if (known?.scope === scope) return known
    const ids = this.#box.open(value, scope) as readonly [string, string] | undefined
    if (ids === undefined) return undefined
    const place = { serviceId: ids[0], instanceId: ids[1], scope }
    // The value is copied, because a slice would keep the whole request head in memory.
    this.#opened.set(Buffer.from(value, 'latin1').toString('latin1'), place)
    return place
  }
}

/** Lists the cookies that choose this service's instance and version. It gets those of other tokens, to pass them on. */
export function listRoutingCookies(descriptor: Descriptor): readonly string[] | undefined {
  const hasAny = descriptor.effective.affinity ?? descriptor.discovery.metadata['traffic-split']
  return hasAny === undefined ? undefined : namesOf(descriptor).all
}

const names = new WeakMap<
  Descriptor,
  { readonly scope: string; readonly prefix: string; readonly all: readonly string[] }
>()

/** Each token has a cookie of its own, because tokens may share a host. */
function namesOf(descriptor: Descriptor) {
  const known = names.get(descriptor)
  if (known !== undefined) return known
  const tokens = descriptor.tokens.map(({ token }) => token)
  const scope = tokens.join(',') || descriptor.serviceId
  const prefix = `${SESSION_COOKIE_PREFIX}${hash('sha256', scope).slice(0, 12)}=`
  const found = { scope, prefix, all: [prefix, ...tokens.map(token => `${splitCookieName(token)}=`)] }
  names.set(descriptor, found)
  return found
}
