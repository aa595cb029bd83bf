import { foldHost, hostEntriesOf, isWildcard, type TokenRecord, wildcardOf } from '@waiter/services'

/** Matches the names that authorities accept. No such name can be mistaken for an option of a command. */
const CERTIFIABLE =
  /^(?=.{1,253}$)(?:\*\.)?(?:[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z](?:[a-z0-9-]{0,61}[a-z0-9])?$/

export interface NameRules {
  /** `example.com` allows that name and all names below it. `*.example.com` asks for one wildcard certificate. */
  readonly domains: readonly string[]
  /** The host names of Waiter's API. */
  readonly hostnames: readonly string[]
  readonly hasDnsCommand: boolean
}

/** The part of a token that decides which certificates it needs. */
export interface TokenNames {
  readonly owner: string
  readonly updatedMs: number
  /** The token's host names, each with its first path prefix. */
  readonly names: ReadonlyMap<string, string>
}

/** Where the certificate of a host name comes from. */
export type Source =
  /** Waiter orders a certificate for `name`, which is the host name or a wildcard over it. */
  | { readonly kind: 'order'; readonly name: string }
  | { readonly kind: 'file' }
  | { readonly kind: 'skipped'; readonly reason: string }

/** Returns the public host names of a token: none without a dot, none below `localhost`, and none of an internal token. */
export function readTokenNames(token: string, record: TokenRecord | undefined): TokenNames | undefined {
  if (record === undefined || record.deleted === true || record.internal === true) return undefined
  const names = new Map<string, string>()
  for (const { name, prefix } of [...hostEntriesOf(record), { name: foldHost(token), prefix: '' }])
    if (name.includes('.') && !name.endsWith('.localhost') && !names.has(name)) names.set(name, prefix)
  return names.size === 0 ? undefined : { owner: record.owner, updatedMs: record['last-update-time'], names }
}

/** Knows the host names of the configuration and of all tokens, and decides which of them get a certificate. */
export class WantedNames {
  readonly #rules: NameRules
  /** The names that the configuration asks for. */
  readonly configured: ReadonlySet<string>
  readonly #tokens = new Map<string, TokenNames>()
  /** The tokens that use each name. Several tokens share a name if they serve different paths. */
  readonly #users = new Map<string, Set<TokenNames>>()
  #fileNames: ReadonlySet<string> = new Set()

  constructor(rules: NameRules) {
    this.#rules = rules
    this.configured = new Set([...rules.hostnames.map(foldHost), ...rules.domains.filter(isWildcard)])
  }

  /** Sets the names of the certificate files. */
  setFileNames(names: readonly string[]): void {
    this.#fileNames = new Set(names.map(foldHost))
  }

  /** Replaces the names of a token. Returns the names whose wish may have changed. */
  setToken(token: string, after: TokenNames | undefined): readonly string[] {
    const before = this.#tokens.get(token)
    for (const name of before?.names.keys() ?? []) {
      const users = this.#users.get(name)!
      users.delete(before!)
      if (users.size === 0) this.#users.delete(name)
    }
    if (after === undefined) this.#tokens.delete(token)
    else this.#tokens.set(token, after)
    for (const name of after?.names.keys() ?? [])
      this.#users.set(name, (this.#users.get(name) ?? new Set()).add(after!))
    const [old, current] = [new Set(before?.names.keys()), new Set(after?.names.keys())]
    const changed = [...new Set([...old, ...current])]
    const wildcards = new Set(changed.filter(name => isWildcard(name) && old.has(name) !== current.has(name)))
    return wildcards.size === 0 ? changed : [...changed, ...this.list().filter(name => wildcards.has(wildcardOf(name)))]
  }

  /** Lists the host names of the configuration and of all tokens. */
  list(): readonly string[] {
    return [...new Set([...this.configured, ...this.#users.keys()])]
  }

  namesOf(token: string): ReadonlyMap<string, string> {
    return this.#tokens.get(token)?.names ?? new Map()
  }

  sourceOf(name: string): Source {
    const { domains, hasDnsCommand } = this.#rules
    const wildcard = wildcardOf(name)
    if (this.#fileNames.has(name) || this.#fileNames.has(wildcard)) return { kind: 'file' }
    if (name !== wildcard && this.isWanted(wildcard)) return { kind: 'order', name: wildcard }
    if (!domains.some(domain => name === domain || name.endsWith(`.${domain}`)))
      return { kind: 'skipped', reason: 'The name is not within acme.domains.' }
    if (!CERTIFIABLE.test(name))
      return { kind: 'skipped', reason: 'Authorities accept only names of letters, digits, hyphens and dots.' }
    if (isWildcard(name) && !hasDnsCommand) return { kind: 'skipped', reason: 'A wildcard needs acme.dns-command.' }
    return { kind: 'order', name }
  }

  /** Returns true if the name needs a certificate of its own. */
  isWanted(name: string): boolean {
    if (!this.configured.has(name) && !this.#users.has(name)) return false
    const source = this.sourceOf(name)
    return source.kind === 'order' && source.name === name
  }

  /** Returns the most recently written token that uses the name. */
  latestUserOf(name: string): TokenNames | undefined {
    return [...(this.#users.get(name) ?? [])].sort((a, b) => b.updatedMs - a.updatedMs)[0]
  }
}
