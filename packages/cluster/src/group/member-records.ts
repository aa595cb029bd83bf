import type { Logger } from '@waiter/base'
import type { MemberAddress } from '@waiter/protocol'
import { STORE_PREFIXES } from '@waiter/services'
import { type KeyValueStore, StoreMirror, type Version } from '@waiter/store/port'

/** The store has one record for each control node below this prefix, keyed by its id. */
export const MEMBER_PREFIX: string = STORE_PREFIXES.members
/** The id that the next control node gets. */
export const NEXT_ID_KEY: string = STORE_PREFIXES.nextMemberId

const STATES = ['joining', 'member', 'leaving'] as const

/** The stored record of a control node. */
export interface MemberRecord {
  readonly node: string
  readonly host: string
  /** The member's gRPC address. It is empty until the member has announced its address to the others. */
  readonly grpc: string
  readonly raft: string
  readonly 'since-ms': number
  readonly release: string
  /** `joining`: has an id and waits to be added. `member`: belongs to the group. `leaving`: waits to be removed. */
  readonly state: (typeof STATES)[number]
  /** Whether the removal is forced: the leader then waits neither for this member nor for a replacement. */
  readonly 'is-forced': boolean
}

/** A member record with its version in the store, which a compare-and-set needs in order to replace the record. */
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
 * The member records according to this node's copy of the replicated store, which may lag behind the leader's. The
 * records stay available while there is no leader. `version` shows which of two nodes has the newer copy.
 */
export class MemberRecords {
  readonly #mirror: StoreMirror<Omit<StoredRecord, 'id'>>
  /**
   * A copy of the records in `#mirror`. The mirror is incomplete while it lists the store, and reading it directly at
   * that time would make the group look smaller than it is.
   */
  #records = new Map<number, StoredRecord>()
  #version: Version = 0

  constructor(store: KeyValueStore, onChange: () => void, log: Logger) {
    this.#mirror = new StoreMirror({
      store,
      prefix: MEMBER_PREFIX,
      parse: (text, version) => ({ version, record: parseRecord(text) }),
      onProgress: version => {
        this.#records = new Map()
        for (const [name, stored] of this.#mirror.entries())
          this.#records.set(Number(name), { id: Number(name), ...stored })
        this.#version = Math.max(this.#version, version)
        onChange()
      },
      log,
    })
  }

  /** Whether the initial listing of the store is complete. */
  get isSynced(): boolean {
    return this.#mirror.isSynced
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

  /** Watches the store and keeps the member records up to date until `stop` is called. */
  run(): Promise<void> {
    return this.#mirror.run()
  }

  stop(): void {
    this.#mirror.stop()
  }
}

/** Checks the fields by hand, because zod would add 95 modules to every control process for this one record. */
function parseRecord(text: string): MemberRecord {
  const { node, host, grpc, raft, release, state, 'since-ms': sinceMs, 'is-forced': isForced } = JSON.parse(text)
  const hasTexts = [node, host, grpc, raft, release].every(field => typeof field === 'string')
  if (!hasTexts || !Number.isFinite(sinceMs) || !STATES.includes(state) || typeof isForced !== 'boolean')
    throw new Error('The member record has an unknown format. A newer release may have written it.')
  return { node, host, grpc, raft, 'since-ms': sinceMs, release, state, 'is-forced': isForced }
}
