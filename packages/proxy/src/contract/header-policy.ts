/** The header fields to remove or change in every message. The policy is compiled once per server. */
export interface HeaderPolicy {
  /** The lower-case request headers to remove before forwarding. Hop-by-hop headers are always removed. */
  readonly dropRequest: { readonly names: readonly string[]; readonly prefixes: readonly string[] }
  /**
   * Lower-case names of request fields that the engine does not forward. `Exchange.hasWithheldFields` shows that a
   * request has some, so that the application can check them and add the allowed ones to `extraRequestHead`.
   */
  readonly withholdRequest?: readonly string[]
  /**
   * Maps a lower-case header name to a function that returns the new value, or null to remove the header. The function
   * is called only if the header is present.
   */
  readonly rewriteRequest?: Readonly<Record<string, (value: string) => string | null>>
  /** The lower-case response headers to remove. */
  readonly dropResponse?: { readonly names: readonly string[]; readonly prefixes: readonly string[] }
  /**
   * Removes a backend's `set-cookie` if the name has one of these prefixes, so that backends cannot forge our cookies.
   * Prefixes are case-sensitive, and `name=` matches a whole name.
   */
  readonly dropResponseCookiePrefixes?: readonly string[]
}
