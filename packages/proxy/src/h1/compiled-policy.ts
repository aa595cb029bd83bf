import { type CookieTest, createCookieTest } from '@waiter/base'
import type { HeaderPolicy } from '../contract/header-policy.ts'
import { FieldCode, FieldTable } from './field-table.ts'

/** A header policy compiled for fast lookup: two tables of header names, and the rewrite functions they refer to. */
export interface CompiledPolicy {
  readonly requestTable: FieldTable
  readonly responseTable: FieldTable
  readonly rewriters: readonly ((value: string) => string | null)[]
  /** Tests whether a backend is forbidden to set a cookie. */
  readonly isDroppedCookie: CookieTest
  /** Returns the policy for a target with `hiddenCookies`. It needs a rewriter for `cookie`. */
  hiding(cookies: readonly string[] | undefined): CompiledPolicy
}

/** A rewriter's index is stored as `FieldCode.REWRITE + index`, which must fit in one byte. */
const REWRITERS_MAX = 128

const FRAMING: readonly (readonly [string, number])[] = [
  ['host', FieldCode.HOST],
  ['content-length', FieldCode.CONTENT_LENGTH],
  ['transfer-encoding', FieldCode.TRANSFER_ENCODING],
  ['connection', FieldCode.CONNECTION],
  ['upgrade', FieldCode.UPGRADE],
]
const HOP_BY_HOP = ['keep-alive', 'proxy-connection', 'http2-settings']
const REQUEST_HOP_BY_HOP = [...HOP_BY_HOP, 'te', 'trailer', 'trailers', 'proxy-authenticate', 'proxy-authorization']

/** Compiles a header policy, once per server. A policy cannot override the handling of framing headers. */
export function compilePolicy(policy: HeaderPolicy): CompiledPolicy {
  const rewriters = Object.entries(policy.rewriteRequest ?? {})
  if (rewriters.length > REWRITERS_MAX) throw new RangeError(`more than ${REWRITERS_MAX} header rewriters`)
  const dropped = policy.dropRequest.names.map(name => name.toLowerCase())
  const expectCode = dropped.includes('expect') ? FieldCode.EXPECT_DROP : FieldCode.EXPECT
  const drop = (names: readonly string[]): (readonly [string, number])[] => names.map(name => [name, FieldCode.DROP])
  const variants = new WeakMap<readonly string[], CompiledPolicy>()
  const cookieIndex = rewriters.findIndex(([name]) => name === 'cookie')
  const compiled: CompiledPolicy = {
    requestTable: new FieldTable(
      [
        ...FRAMING,
        ['expect', expectCode],
        ...drop(dropped),
        ...(policy.withholdRequest ?? []).map(name => [name, FieldCode.WITHHELD] as const),
        ...rewriters.map(([name], index) => [name, FieldCode.REWRITE + index] as const),
        ...drop(REQUEST_HOP_BY_HOP),
      ],
      drop(policy.dropRequest.prefixes),
    ),
    responseTable: new FieldTable(
      [
        ...FRAMING.slice(1),
        ...drop(policy.dropResponse?.names ?? []),
        ['set-cookie', FieldCode.SET_COOKIE],
        ...drop(HOP_BY_HOP),
      ],
      drop(policy.dropResponse?.prefixes ?? []),
    ),
    rewriters: rewriters.map(([, rewrite]) => rewrite),
    isDroppedCookie: createCookieTest(policy.dropResponseCookiePrefixes ?? []),
    hiding: cookies => {
      if (cookies === undefined) return compiled
      if (!variants.has(cookies)) variants.set(cookies, hideCookies(compiled, cookieIndex, createCookieTest(cookies)))
      return variants.get(cookies)!
    },
  }
  return compiled
}

function hideCookies(policy: CompiledPolicy, cookieIndex: number, isHidden: CookieTest): CompiledPolicy {
  const hide = (value: string | null): string | null =>
    value
      ?.split(';')
      .filter(entry => !isHidden(entry))
      .join(';')
      .trim() || null
  return {
    ...policy,
    rewriters: policy.rewriters.map((rewrite, index) =>
      index === cookieIndex ? value => hide(rewrite(value)) : rewrite,
    ),
    isDroppedCookie: (text, start) => policy.isDroppedCookie(text, start) || isHidden(text, start),
  }
}
