/** The header fields to remove or change in every message. The policy is compiled once per server. */
export interface HeaderPolicy {
  /** Lower-case request field names removed before forwarding. Hop-by-hop fields always are. */
  readonly dropRequest: { readonly names: readonly string[]; readonly prefixes: readonly string[] }
  /**
   * Lower-case names of request fields that the engine does not forward. `Exchange.hasWithheldFields` shows that a
   * request has some. The owner adds the allowed ones to `extraRequestHead`.
   */
  readonly withholdRequest?: readonly string[]
  /** By lower-case name: the new value, or null to remove the field. Called only when the field is present. */
  readonly rewriteRequest?: Readonly<Record<string, (value: string) => string | null>>
  /** Lower-case response field names removed. */
  readonly dropResponse?: { readonly names: readonly string[]; readonly prefixes: readonly string[] }
  /**
   * Removes a backend's `set-cookie` if the name has one of these prefixes, so that backends cannot forge our cookies.
   * Prefixes are case-sensitive, and `name=` matches a whole name.
   */
  readonly dropResponseCookiePrefixes?: readonly string[]
}
