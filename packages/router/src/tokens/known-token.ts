import { type TokenRecord, type TokenSummary, tokenEtag } from '@waiter/services'
import type { LazyRecord, RecordPool, Version } from '@waiter/store/port'

type Facts = Pick<TokenSummary, 'owner' | 'editor' | 'bytes'> & { readonly deleted?: boolean | undefined }

/** A token with its etag and store metadata. Its owner, editor and state can be read without parsing it. */
export class KnownToken {
  readonly stored: LazyRecord<TokenRecord>
  readonly owner: string
  readonly editor: TokenRecord['editor']
  readonly isDeleted: boolean
  /** The record's size in the store. */
  readonly bytes: number
  /** The version of the store entry. */
  readonly version: Version
  #etag: string | undefined

  constructor(facts: Facts, version: Version, stored: LazyRecord<TokenRecord>) {
    this.owner = facts.owner
    this.editor = facts.editor
    this.isDeleted = facts.deleted === true
    this.bytes = facts.bytes
    this.version = version
    this.stored = stored
  }

  /** @throws {SyntaxError} if the text is no JSON */
  static parse(text: string, version: Version, pool: RecordPool<TokenRecord>): KnownToken {
    const record = JSON.parse(text) as TokenRecord
    const { owner, editor, deleted } = record
    return new KnownToken({ owner, editor, deleted, bytes: Buffer.byteLength(text) }, version, pool.add(text, record))
  }

  get record(): TokenRecord {
    return this.stored.value
  }

  /** Parses the record without caching it. A listing would otherwise push the busy tokens out of the cache. */
  parseOnce(): TokenRecord {
    return JSON.parse(this.stored.text) as TokenRecord
  }

  /** A deleted token has an etag too. It is computed lazily, because most tokens get no request on this router. */
  get etag(): string {
    this.#etag ??= tokenEtag(this.record)
    return this.#etag
  }
}
