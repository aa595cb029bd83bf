import { findOwnerAt, type TemporaryFilesRecord, type Tenant, temporaryFilesKeyOf } from '@waiter/applications'
import { type Logger, recordBusy, updateRecord } from '@waiter/base'
import {
  CONFIG_TOKEN_VARIABLE,
  type ServiceDefinition,
  type SourceToken,
  STORE_PREFIXES,
  type TokenRecord,
} from '@waiter/services'
import { type KeyValueStore, StoreMirror } from '@waiter/store/port'

const PREFIX = STORE_PREFIXES.temporaryFiles
/** The limit on the records of deleted tokens that one write removes. */
const REMOVALS_MAX = 10

/** A control process's access to the records of the files that applications have written to temporary places. */
export class TemporaryFileRecords {
  readonly #store: KeyValueStore
  readonly #peek: (key: string) => string | undefined
  readonly #mirror: StoreMirror<TemporaryFilesRecord>
  #onLook: ((tenant: Tenant, id: string) => void) | undefined

  /** @param peek reads this node's copy of the store */
  constructor(store: KeyValueStore, peek: (key: string) => string | undefined, log: Logger) {
    this.#store = store
    this.#peek = peek
    this.#mirror = new StoreMirror<TemporaryFilesRecord>({
      store,
      prefix: PREFIX,
      parse: text => JSON.parse(text),
      onChange: (_, before, after) => {
        if (after?.look !== undefined && after.look.id !== before?.look?.id) this.#onLook?.(after, after.look.id)
      },
      log,
    })
    void this.#mirror.run()
  }

  stop(): void {
    this.#mirror.stop()
  }

  /** A service that tokens may share does not name one, but the leader's record of it does. */
  readonly tokenOf = ({ id, core }: ServiceDefinition): string | undefined => {
    const named = core.env?.[CONFIG_TOKEN_VARIABLE]
    if (named !== undefined) return named
    const text = this.#peek(STORE_PREFIXES.services + id) ?? '{}'
    const archived = JSON.parse(text) as { readonly 'source-tokens'?: readonly (readonly SourceToken[])[] }
    const [token, other] = new Set(archived['source-tokens']?.flat().map(source => source.token))
    return other === undefined ? token : undefined
  }

  async readKeep(token: string): Promise<readonly string[] | undefined> {
    return (await this.#readToken(token))?.keep
  }

  peekKeep(token: string): readonly string[] | undefined {
    const text = this.#peek(STORE_PREFIXES.tokens + token) ?? '{}'
    return (JSON.parse(text) as Partial<TokenRecord>).keep
  }

  peekOwner(token: string, atMs: number, user: string): string | undefined {
    const text = this.#peek(STORE_PREFIXES.tokens + token)
    return text === undefined ? undefined : findOwnerAt(JSON.parse(text) as TokenRecord, atMs, user)
  }

  find(tenant: Tenant): TemporaryFilesRecord | undefined {
    return this.#mirror.find(nameOf(tenant))
  }

  async read(tenant: Tenant): Promise<TemporaryFilesRecord | undefined> {
    const entry = await this.#store.get(temporaryFilesKeyOf(tenant))
    return entry && JSON.parse(entry.value)
  }

  async update({ token, user }: Tenant, change: (record: TemporaryFilesRecord) => TemporaryFilesRecord): Promise<void> {
    const empty = JSON.stringify({ token, user })
    const isNew = this.find({ token, user }) === undefined
    await this.#write({ token, user }, stored => {
      const text = JSON.stringify(change(JSON.parse(stored ?? empty)))
      return text === empty ? undefined : text
    })
    if (isNew) await this.#removeSomeUnused()
  }

  onLook(listener: (tenant: Tenant, id: string) => void): void {
    this.#onLook = listener
  }

  /** Each new record pays for a look at a few others, so those of deleted tokens cannot pile up. */
  async #removeSomeUnused(): Promise<void> {
    const all = Array.from(this.#mirror.entries(), ([, record]) => record)
    const from = Math.floor(Math.random() * all.length)
    for (const record of [...all.slice(from), ...all.slice(0, from)].slice(0, REMOVALS_MAX))
      if ((await this.#readToken(record.token)) === undefined) await this.#write(record, () => undefined)
  }

  async #readToken(token: string): Promise<TokenRecord | undefined> {
    const entry = await this.#store.get(STORE_PREFIXES.tokens + token)
    const record = entry && (JSON.parse(entry.value) as TokenRecord)
    return record?.deleted === true ? undefined : record
  }

  async #write(tenant: Tenant, update: (stored: string | undefined) => string | undefined): Promise<void> {
    const message = `The record of the temporary files of ${tenant.token} keeps changing.`
    await updateRecord({
      store: this.#store,
      key: temporaryFilesKeyOf(tenant),
      update,
      busy: () => recordBusy('WTR_CONTENDED', message),
      onWritten: (text, version) => this.#mirror.learn(nameOf(tenant), text, version),
    })
  }
}

function nameOf(tenant: Tenant): string {
  return temporaryFilesKeyOf(tenant).slice(PREFIX.length)
}
