import type { Logger } from '@waiter/base'
import type { MemberAddress } from '@waiter/protocol'
import type { Change, KeyValueStore, Version } from '@waiter/store'

/** The store has one record for each control node below this prefix, keyed by its id. */
export const MEMBER_PREFIX = 'members/'
/** The id that the next control node gets. */
export const NEXT_ID_KEY = 'next-member-id'
/** The delay before a lost watch is reopened. */
const RETRY_MS = 200

const STATES = ['joining', 'member', 'leaving'] as const

/** A control node as the store knows it. */
export interface MemberRecord {
  readonly node: string
  readonly host: string
  /** Empty until the member has announced itself. */
  readonly grpc: string
  readonly raft: string
  readonly 'since-ms': number
  readonly release: string
  /** `joining`: has an id and waits to be added. `member`: belongs to the group. `leaving`: waits to be removed. */
  readonly state: (typeof STATES)[number]
  /** Whether the member is removed without waiting for it or for a replacement. */
  readonly 'is-forced': boolean
}

/** A record, with the version that is needed to replace it. */
export interface StoredRecord {
  readonly id: number
  readonly version: Version
  readonly record: MemberRecord
}

export function keyOfMember(id: number): string {
  return `${MEMBER_PREFIX}${id}`
}

export function toAddress({ id, record }: StoredRecord): MemberAddress {
  const { node: nodeId, host: hostId, grpc, raft, 'since-ms': sinceMs } = record
  return { id, nodeId, hostId, grpc, raft, sinceMs }
}

/**
 * The members according to this node's copy of the store, which may lag. They are kept while there is no leader.
 * `version` shows which of two copies is newer.
 */
export class MemberRecords {
  readonly #store: KeyValueStore
  readonly #log: Logger
  readonly #stopped = new AbortController()
  readonly #onChange: () => void
  #records = new Map<number, StoredRecord>()
  #version: Version = 0
  #isSynced = false

  constructor(store: KeyValueStore, onChange: () => void, log: Logger) {
    this.#store = store
    this.#onChange = onChange
    this.#log = log
  }

  /** Whether the initial listing of the store is complete. */
  get isSynced(): boolean {
    return this.#isSynced
  }

  /** The store version of these records, or 0 if no record has been read. */
  get version(): Version {
    return this.#version
  }

  get all(): readonly StoredRecord[] {
    return [...this.#records.values()].sort((a, b) => a.id - b.id)
  }

  get(id: number): StoredRecord | undefined {
    return this.#records.get(id)
  }

  ofNode(nodeId: string): StoredRecord | undefined {
    return this.all.find(({ record }) => record.node === nodeId)
  }

  /** Follows the store until `stop`. */
  async run(): Promise<void> {
    const { signal } = this.#stopped
    while (!signal.aborted) {
      try {
        await this.#follow(signal)
      } catch (error) {
        this.#log.info({ err: error }, 'member watch lost; using cached members')
      }
      if (!signal.aborted) await new Promise<void>(resolve => setTimeout(resolve, RETRY_MS))
    }
  }

  stop(): void {
    this.#stopped.abort()
  }

  async #follow(signal: AbortSignal): Promise<void> {
    let isSynced = false
    let found = new Map<number, StoredRecord>()
    for await (const change of this.#store.watch(MEMBER_PREFIX, signal)) {
      const version = this.#take(found, change)
      if (change.kind === 'synced') {
        isSynced = true
        this.#isSynced = true
        this.#records = found
      }
      if (!isSynced) continue
      found = this.#records
      this.#version = Math.max(this.#version, version)
      this.#onChange()
    }
  }

  #take(into: Map<number, StoredRecord>, change: Change): Version {
    if (change.kind === 'synced') return change.version
    const { key, version } = change.kind === 'put' ? change.entry : change
    const id = Number(key.slice(MEMBER_PREFIX.length))
    if (change.kind === 'delete') into.delete(id)
    else {
      const record = parseRecord(change.entry.value)
      if (record === undefined)
        this.#log.warn({ key }, 'cannot parse a member record; a newer release may have written it')
      else into.set(id, { id, version, record })
    }
    return version
  }
}

/** Returns undefined for a record in an unknown format. */
function parseRecord(text: string): MemberRecord | undefined {
  try {
    // Checked by hand: zod would add 95 modules to every control process for this one record.
    const { node, host, grpc, raft, release, state, 'since-ms': sinceMs, 'is-forced': isForced } = JSON.parse(text)
    if (![node, host, grpc, raft, release].every(field => typeof field === 'string')) return undefined
    if (!Number.isFinite(sinceMs) || !STATES.includes(state) || typeof isForced !== 'boolean') return undefined
    return { node, host, grpc, raft, 'since-ms': sinceMs, release, state, 'is-forced': isForced }
  } catch {
    return undefined
  }
}
