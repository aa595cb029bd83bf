import { type Link, listLinks, type TokenRecord } from '@waiter/services'

/** Finds the tokens whose links name a token, without reading all tokens. */
export class LinkCallers {
  readonly #links = new Map<string, readonly Link[]>()
  readonly #callers = new Map<string, Set<string>>()

  update(caller: string, record: TokenRecord | undefined): void {
    for (const { callee } of this.#links.get(caller) ?? []) {
      const callers = this.#callers.get(callee)
      if (callers?.delete(caller) && callers.size === 0) this.#callers.delete(callee)
    }
    const links = record === undefined || record.deleted === true ? [] : listLinks(record)
    if (links.length === 0) this.#links.delete(caller)
    else this.#links.set(caller, links)
    for (const { callee } of links) this.#callers.set(callee, (this.#callers.get(callee) ?? new Set()).add(caller))
  }

  list(callee: string): readonly (Link & { readonly caller: string })[] {
    return [...(this.#callers.get(callee) ?? [])]
      .sort()
      .flatMap(caller => this.#links.get(caller)!.flatMap(link => (link.callee === callee ? { ...link, caller } : [])))
  }
}
