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
  return {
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
  }
}
