import { objectOfToken, type TokenRecord } from '@waiter/services'

/** The names of the tokens that objects manage, by namespace. Finding them anew would parse every token. */
export class ManagedTokens {
  readonly #byNamespace = new Map<string, Set<string>>()

  noteChange(token: string, before: TokenRecord | undefined, after: TokenRecord | undefined): void {
    const [left, joined] = [before, after].map(record => objectOfToken(token, record)?.namespace)
    if (left !== undefined) {
      const tokens = this.#byNamespace.get(left)
      if (tokens?.delete(token) && tokens.size === 0) this.#byNamespace.delete(left)
    }
    if (joined !== undefined) this.#byNamespace.set(joined, (this.#byNamespace.get(joined) ?? new Set()).add(token))
  }

  list(namespace?: string): readonly string[] {
    if (namespace !== undefined) return [...(this.#byNamespace.get(namespace) ?? [])]
    return [...this.#byNamespace.values()].flatMap(tokens => [...tokens])
  }
}
