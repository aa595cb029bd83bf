import { MS_PER_SECOND } from '@waiter/base'
import { isJsonObject, ownValue } from '../values/json.ts'

/** The decrypted content of the `x-waiter-auth` cookie. */
export interface AuthCookie {
  readonly principal: string
  readonly expiresAtMs: number
  /** The JWT from the user's OpenID Connect login, which is passed on to backends. */
  readonly webToken: string | undefined
  /** How the user authenticated. Undefined if release 0.1.0 issued the cookie. */
  readonly proof: string | undefined
  /**
   * The token host on which a browser received the cookie; the cookie is valid only there. Undefined means any host.
   */
  readonly host: string | undefined
}

const PRINCIPAL_CHARS_MAX = 256

/** `[principal, created-ms, {"expires-at": epoch seconds, "proof": …, "host": …, "jwt-access-token": of an OpenID login}]` */
export type AuthCookieContent = readonly [
  principal: string,
  createdAtMs: number,
  {
    readonly 'expires-at': number
    readonly proof: string
    readonly host?: string
    readonly 'jwt-access-token'?: string
  },
]

export function writeAuthCookie(
  {
    principal,
    proof,
    webToken,
    host,
  }: Pick<AuthCookie, 'principal' | 'webToken'> & { readonly proof: string; readonly host?: string | undefined },
  nowMs: number,
  maxAgeSecs: number,
): AuthCookieContent {
  const expiry = {
    'expires-at': Math.floor(nowMs / MS_PER_SECOND) + maxAgeSecs,
    proof,
    ...(host === undefined ? {} : { host }),
  }
  return [principal, nowMs, webToken === undefined ? expiry : { ...expiry, 'jwt-access-token': webToken }]
}

/**
 * @param maxAgeSecs the current setting; lowering it also shortens cookies that were issued earlier
 * @returns undefined if the cookie is malformed or has expired
 */
export function readAuthCookie(content: unknown, nowMs: number, maxAgeSecs: number): AuthCookie | undefined {
  if (!Array.isArray(content) || content.length !== 3) return undefined
  const [principal, createdAtMs, more] = content as readonly unknown[]
  if (!isJsonObject(more)) return undefined
  const expiresAtSecs = ownValue(more, 'expires-at')
  const webToken = ownValue(more, 'jwt-access-token')
  if (typeof principal !== 'string' || principal === '' || principal.length > PRINCIPAL_CHARS_MAX) return undefined
  if (!isTime(createdAtMs) || !isTime(expiresAtSecs)) return undefined
  const expiresAtMs = Math.min(expiresAtSecs * MS_PER_SECOND, createdAtMs + maxAgeSecs * MS_PER_SECOND)
  if (expiresAtMs <= nowMs) return undefined
  const [proof, host] = [textOrNone(ownValue(more, 'proof')), textOrNone(ownValue(more, 'host'))]
  return { principal, expiresAtMs, webToken: textOrNone(webToken), proof, host }
}

function textOrNone(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined
}

function isTime(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0
}

/** Returns the value of the first cookie with this name in a `cookie` header. */
export function findCookie(header: string, name: string): string | undefined {
  return findCookies(header, name).next().value
}

/** Yields all values of cookies with this name. Browsers also send the cookies of parent domains and other paths. */
export function* findCookies(header: string, name: string): Generator<string, undefined> {
  for (let at = header.indexOf(name); at >= 0; at = header.indexOf(name, at + 1)) {
    const equals = skipBlanks(header, at + name.length, 1)
    const before = skipBlanks(header, at - 1, -1)
    const isWhole = header.charCodeAt(equals) === EQUALS && (before < 0 || header.charCodeAt(before) === SEMICOLON)
    if (!isWhole) continue
    const end = header.indexOf(';', equals)
    yield header.slice(equals + 1, end < 0 ? undefined : end).trim()
  }
  return undefined
}

const EQUALS = 0x3d
const SEMICOLON = 0x3b
const BLANK = 0x20
const TAB = 0x09

function skipBlanks(text: string, from: number, step: 1 | -1): number {
  let at = from
  for (let code = text.charCodeAt(at); code === BLANK || code === TAB; code = text.charCodeAt(at)) at += step
  return at
}
