import type { Millis } from '@waiter/base'
import {
  type PreviousToken,
  pinnedVersionOf,
  type SourceToken,
  type TokenRecord,
  tokenEtag,
  writesOf,
} from '@waiter/services'
import type { NamedService } from '../services/service-references.ts'
import type { Label } from './series.ts'

export type FindToken = (name: string) => TokenRecord | undefined

/** Describes services for the history. Tokens that are deleted are left out. */
export class ServiceLabels {
  readonly #findLive: FindToken
  /** The time of each write, because computing etags every ten seconds would cost more than the rest of the history. */
  readonly #writtenMs = new WeakMap<SourceToken, Millis>()

  constructor(findLive: FindToken) {
    this.#findLive = findLive
  }

  labelOf({ id, definition, references }: NamedService): Label {
    const tokens = new Map<string, Millis>()
    const pinned = pinnedVersionOf(definition.core)
    // A tag's requests count for its token, but are no deployment of it.
    if (pinned !== undefined && this.#findLive(pinned.token) !== undefined) tokens.set(pinned.token, 0)
    for (const sources of references.sourceTokens)
      for (const source of sources) {
        const record = this.#findLive(source.token)
        if (record !== undefined && !tokens.get(source.token)) tokens.set(source.token, this.#timeOf(source, record))
      }
    return { serviceId: id, version: definition.effective.version, tokens: [...tokens] }
  }

  /**
   * Returns the deletion that a token's own history shows. A leader that crashed may not have recorded it, and one of
   * an earlier release has not.
   */
  findDeletion(token: string): Label | undefined {
    let write: PreviousToken | undefined = this.#findLive(token)
    while (write !== undefined && write.deleted !== true) write = write.previous
    return write && { tokens: [[token, 0]], deletedMs: write['last-update-time'] ?? 0 }
  }

  #timeOf(source: SourceToken, record: TokenRecord): Millis {
    const writtenMs =
      this.#writtenMs.get(source) ??
      writesOf(record).find(write => tokenEtag(write) === source.version)?.['last-update-time'] ??
      0
    this.#writtenMs.set(source, writtenMs)
    return writtenMs
  }
}
