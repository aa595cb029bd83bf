import {
  type Entitlements,
  findHeldTokens,
  type HeldTokens,
  listWoken,
  readTarget,
  type TokenRecord,
} from '@waiter/services'
import type { ManagedService } from '../services/managed-service.ts'

export interface TokenHoldsParts {
  readonly entitlements: Entitlements
  readonly findLive: (name: string) => TokenRecord | undefined
  readonly servicesOf: (name: string) => Iterable<ManagedService>
  /** Takes one of the roots that hold a token, or undefined if none does. */
  readonly setHeld: (name: string, root: string | undefined) => void
}

/**
 * Tracks which tokens are held through `wakes` and `links`. A token is a root while it has such a key, and one of its services is in
 * use. Nothing is stored, because a new leader finds the roots among the running services.
 */
export class TokenHolds {
  readonly #parts: TokenHoldsParts
  /** The services that are in use, and so make their tokens roots. */
  readonly #rootMakers = new WeakSet<ManagedService>()
  readonly #roots = new Map<string, HeldTokens>()
  /** For each name, the roots that hold it or have skipped it. A write of that token can change their holds. */
  readonly #namedBy = new Map<string, Set<string>>()

  constructor(parts: TokenHoldsParts) {
    this.#parts = parts
  }

  /** Notices that a service has begun or ceased to make its tokens roots. */
  review(service: ManagedService): void {
    const { isInUse, deletion, requested, obstacles } = service
    // While the service waits for room, the tokens that it lists could only take that room away.
    const makesRoots = isInUse && deletion === undefined && (requested > 0 || obstacles.shortage === null)
    if (makesRoots === this.#rootMakers.has(service)) return
    if (makesRoots) this.#rootMakers.add(service)
    else this.#rootMakers.delete(service)
    this.serviceChanged(service)
  }

  /** Handles a service that has been reached through another token, or has gone. */
  serviceChanged({ references }: ManagedService): void {
    for (const name of references.tokenNames) this.#refresh(name)
  }

  tokenChanged(name: string): void {
    for (const root of [name, ...(this.#namedBy.get(name) ?? [])]) this.#refresh(root)
  }

  #refresh(root: string): void {
    const { findLive, servicesOf, setHeld, entitlements } = this.#parts
    const isRoot = [...servicesOf(root)].some(one => this.#rootMakers.has(one)) && listWoken(findLive(root)).length > 0
    const before = this.#roots.get(root)
    if (!isRoot && before === undefined) return
    const after = isRoot ? findHeldTokens(root, findLive, entitlements) : undefined
    if (after === undefined) this.#roots.delete(root)
    else this.#roots.set(root, after)
    const names = new Set(namesOf(after))
    for (const name of new Set([...names, ...namesOf(before)])) {
      const roots = this.#namedBy.get(name) ?? new Set()
      if (names.has(name)) roots.add(root)
      else roots.delete(root)
      if (roots.size === 0) this.#namedBy.delete(name)
      else this.#namedBy.set(name, roots)
      const holder = [...roots].find(one => this.#roots.get(one)?.held.has(name))
      setHeld(name, holder)
    }
  }
}

function namesOf(tokens: HeldTokens | undefined): readonly string[] {
  const names = tokens === undefined ? [] : [...tokens.held, ...tokens.skipped.keys()]
  return names.flatMap(name => [name, readTarget(name).callee])
}
