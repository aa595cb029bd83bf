import { randomBytes } from 'node:crypto'
import { decideDataClaim, noteGrant, type TemporaryFilesRecord, temporaryFilesKeyOf } from '@waiter/applications'
import { attempt, type Logger, recordBusy, type Term, updateRecord } from '@waiter/base'
import type { VolumeRecords } from '@waiter/schedulers'
import {
  type DataClaim,
  type DataProblem,
  type DataRecord,
  dataKeyOf,
  isProvisional,
  nameDataDirectory,
  type PrivateIdentity,
  parseDataRecord,
  STORE_PREFIXES,
  type TokenRecord,
} from '@waiter/services'
import { type KeyValueStore, StoreMirror } from '@waiter/store/port'

const PREFIX = STORE_PREFIXES.dataDirectories
const UNIQUE_BYTES = 6

/** A control process's access to the records of all data directories. It caches them, and writes by compare-and-set. */
export class DataRecords {
  readonly #store: KeyValueStore
  readonly #mirror: StoreMirror<DataRecord>
  readonly #listeners = new Set<() => void>()

  constructor(store: KeyValueStore, log: Logger) {
    this.#store = store
    const onChange = (): void => {
      for (const listener of this.#listeners) listener()
    }
    this.#mirror = new StoreMirror({ store, prefix: PREFIX, parse: parseDataRecord, onChange, log })
    void this.#mirror.run()
  }

  /** Resolves when the records have been loaded once. That needs no leader. */
  get ready(): Promise<void> {
    return this.#mirror.ready
  }

  stop(): void {
    this.#mirror.stop()
  }

  /** Calls the listener after each change of a cached record. @returns a function that unsubscribes */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Returns the cached records, which may be behind the store. */
  all(): readonly DataRecord[] {
    return Array.from(this.#mirror.entries(), ([, record]) => record)
  }

  /** Returns a cached record, which may be behind the store. */
  find(identity: PrivateIdentity): DataRecord | undefined {
    return this.#mirror.find(nameOf(identity))
  }

  /** Reads the current record. This needs a quorum. */
  async read(identity: PrivateIdentity): Promise<DataRecord | undefined> {
    const entry = await this.#store.get(dataKeyOf(identity))
    if (entry === undefined) return undefined
    this.#mirror.learn(nameOf(identity), entry.value, entry.version)
    return parseDataRecord(entry.value)
  }

  /** Replaces or deletes a record. `change` is called again after a conflicting write. @returns the stored result */
  async update(
    identity: PrivateIdentity,
    change: (record: DataRecord | undefined) => DataRecord | undefined,
  ): Promise<DataRecord | undefined> {
    let result: DataRecord | undefined
    await updateRecord({
      store: this.#store,
      key: PREFIX + nameOf(identity),
      update: stored => {
        result = change(stored === undefined ? undefined : parseDataRecord(stored))
        return result && JSON.stringify(result)
      },
      busy: () => recordBusy('WTR_CONTENDED', `The record of the data directory of ${identity.token} keeps changing.`),
      onWritten: (text, version) => this.#mirror.learn(nameOf(identity), text, version),
    })
    return result
  }

  /** Brings the cache up to date, as a new leader must, and returns the records as its scheduler needs them. */
  async openForLeader(term: Term): Promise<VolumeRecords> {
    for await (const { key, value, version } of this.#store.list(PREFIX)) {
      // The watch logs an unreadable record. It must not keep this node from leading.
      attempt(() => this.#mirror.learn(key.slice(PREFIX.length), value, version))
    }
    return {
      fence: { term },
      find: claim => this.find(claim),
      all: () => this.all(),
      read: identity => this.read(identity),
      update: (identity, change) => this.update(identity, change),
      claim: (claim, chooseHost) => this.#claim(claim, chooseHost),
      onChange: listener => this.onChange(listener),
    }
  }

  async #claim(
    claim: DataClaim,
    chooseHost: (planned: string | undefined) => string,
  ): Promise<DataProblem | undefined> {
    const entry = await this.#store.get(STORE_PREFIXES.tokens + claim.token)
    const token = entry && (JSON.parse(entry.value) as TokenRecord)
    const countDirectories = (): number =>
      this.all().filter(one => one.owner === claim.owner && !isProvisional(one)).length
    const hostWithFiles = token?.keep === undefined ? undefined : await this.#findHostWithFiles(claim)
    let problem: DataProblem | undefined
    await this.update(claim, record => {
      const choose = (planned: string | undefined): string => chooseHost(planned ?? hostWithFiles)
      const decision = decideDataClaim({ claim, record, token, countDirectories, chooseHost: choose })
      problem = decision.kind === 'refused' ? decision.problem : undefined
      if (decision.kind === 'refused') return record
      if (decision.kind === 'granted') return record && noteGrant(record, token)
      const name = nameDataDirectory(claim.token, randomBytes(UNIQUE_BYTES).toString('hex'))
      return noteGrant({ ...claim, state: 'planned', host: decision.host, name, 'created-at': Date.now() }, token)
    })
    return problem
  }

  /** The first copy of a kept path stays on one host, so a new directory belongs where the files were last seen. */
  async #findHostWithFiles(claim: DataClaim): Promise<string | undefined> {
    if (this.find(claim)?.state === 'created') return undefined
    const entry = await this.#store.get(temporaryFilesKeyOf(claim))
    const { places = [] } = JSON.parse(entry?.value ?? '{}') as TemporaryFilesRecord
    const latest = places.toSorted((a, b) => a['seen-at'] - b['seen-at'])
    return (latest.findLast(({ when }) => when === 'serving') ?? latest.at(-1))?.host
  }
}

function nameOf(identity: PrivateIdentity): string {
  return dataKeyOf(identity).slice(PREFIX.length)
}
