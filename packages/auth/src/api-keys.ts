import { createHash, timingSafeEqual } from 'node:crypto'
import { BoundedMap } from '@waiter/base'
import { type Authentication, type Authenticator, unauthorized } from './authenticator.ts'
import type { IdentityFactory } from './client/identity.ts'
import { keyProof } from './login-proof.ts'

/** A random key that one user holds; only its digest is configured. */
export interface ApiKey {
  readonly principal: string
  /** The SHA-256 of the key, in hex. A fast hash is enough for a random key, though it would not be for a password. */
  readonly sha256: string
}

/** API keys that may change while the router runs. */
export interface KeySource {
  readonly current: readonly ApiKey[]
  onChange(listener: () => void): void
}

/** The size of the cache of checked credentials. With it, authenticating a returning client takes one map lookup. */
const REMEMBERED_MAX = 10_000
/** A longer `authorization` header is not treated as an API key. */
const CHARS_MAX = 1_024
const CHALLENGE = 'Basic realm="waiter", charset="UTF-8"'
/** The challenge for a client whose bearer token was refused (RFC 6750 §3). */
const REFUSED_BEARER = 'Bearer realm="waiter", error="invalid_token"'
/** The advice is the same for every host name, so that a 401 does not reveal which tokens exist. */
const HOW_TO_LOG_IN =
  'Send a valid API key in the header authorization: Bearer KEY. A service needs no login if its token has authentication: disabled.'

/**
 * Authenticates by API key, sent as `authorization: Bearer KEY` or as the `Basic` password with the user's name. Curl
 * and browsers support the latter.
 */
export function createApiKeys(keys: readonly ApiKey[], createIdentity: IdentityFactory): Authenticator {
  const table = keys.map(({ principal, sha256 }) => ({
    principal,
    digest: Buffer.from(sha256, 'hex'),
    known: {
      kind: 'known',
      identity: createIdentity(principal, 'api-key'),
      expiresAtMs: Number.POSITIVE_INFINITY,
      proof: keyProof(sha256),
    } satisfies Authentication,
  }))
  const remembered = new BoundedMap<string, Authentication>(REMEMBERED_MAX)
  const digests = new Set(keys.map(({ sha256 }) => sha256))
  const isKey = (text: string): boolean => digests.has(createHash('sha256').update(text).digest('hex'))
  /**
   * Caches whether an `authorization` value contains a Waiter API key. Clients that send a backend's own credentials
   * repeat the same value with every request.
   */
  const judged = new BoundedMap<string, boolean>(REMEMBERED_MAX)

  const find = (key: string, name: string | undefined): Authentication | undefined => {
    const digest = createHash('sha256').update(key).digest()
    let found: Authentication | undefined
    // Compare every entry, so that timing does not reveal which key matched.
    for (const entry of table)
      if (timingSafeEqual(entry.digest, digest) && (name === undefined || name === entry.principal)) found = entry.known
    return found
  }

  const authenticator: Authenticator = {
    onlyPrincipal: null,
    hasKeys: true,
    privateHeaders: [],
    holdsCredential: authorization => {
      if (authorization.length > CHARS_MAX) return false
      const earlier = judged.get(authorization)
      if (earlier !== undefined) return earlier
      const holds = credentialsIn(authorization).some(isKey)
      judged.set(authorization, holds)
      return holds
    },
    authenticate: ({ head }) => {
      const authorization = head.get('authorization')
      if (authorization === undefined) return refuse('')
      if (authorization.length > CHARS_MAX) return refuse(authorization)
      const earlier = remembered.get(authorization)
      if (earlier !== undefined) return earlier
      const proof = readProof(authorization)
      const found = proof && find(proof.key, proof.name)
      if (found === undefined) return refuse(authorization)
      remembered.set(authorization, found)
      return found
    },
    readShown: exchange => {
      const authorization = exchange.head.get('authorization')
      if (authorization === undefined || !authenticator.holdsCredential(authorization)) return undefined
      const shown = authenticator.authenticate(exchange, undefined) as Authentication
      return shown.kind === 'known' ? shown : undefined
    },
  }
  return authenticator
}

function refuse(authorization: string): Authentication {
  const { error } = /^bearer /i.test(authorization) ? unauthorized(CHALLENGE, REFUSED_BEARER) : unauthorized(CHALLENGE)
  return { kind: 'refused', error: { ...error, details: { advice: HOW_TO_LOG_IN } } }
}

/**
 * Returns every part of an `authorization` header that might be an API key. The scheme and user name are ignored,
 * because a backend that received a key under the wrong scheme or user name could still extract it and use it to
 * authenticate to Waiter.
 */
function credentialsIn(authorization: string): readonly string[] {
  const blank = authorization.indexOf(' ')
  const rest = authorization.slice(blank + 1).trim()
  if (authorization.slice(0, blank).toLowerCase() !== 'basic') return [rest]
  const text = Buffer.from(rest, 'base64').toString('utf8')
  const colon = text.indexOf(':')
  return colon < 0 ? [rest, text] : [rest, text.slice(0, colon), text.slice(colon + 1)]
}

function readProof(authorization: string): { key: string; name?: string } | undefined {
  const [, scheme = '', rest = ''] = /^(Bearer|Basic) +(\S+) *$/i.exec(authorization) ?? []
  if (rest === '') return undefined
  if (scheme.toLowerCase() === 'bearer') return { key: rest }
  const text = Buffer.from(rest, 'base64').toString('utf8')
  const colon = text.indexOf(':')
  return colon <= 0 ? undefined : { name: text.slice(0, colon), key: text.slice(colon + 1) }
}
