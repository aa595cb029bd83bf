import { hash } from 'node:crypto'
import type { Key, Outcome, Version, Versioned, Write } from '../key-value-store.ts'
import type { StateChange } from '../store-state.ts'
import type { RedisTarget } from './client-options.ts'
import { Connection } from './connection.ts'
import { CONFIRM, READ_CHANGES, READ_ENTRIES, WRITE } from './scripts.ts'

/**
 * The timeout of a blocking read. It ensures that a lost, restarted or replaced server is noticed even if nothing is
 * written.
 */
const BLOCK_MS = 1_000

/** A position in the store's history. */
export interface Position {
  /**
   * The version at which the current epoch began. A restart or failover starts a new epoch; no write is lost within
   * one.
   */
  readonly epoch: Version
  readonly version: Version
}

/** How far this node's in-memory copy has followed Redis. The Lua scripts compare it with the state in Redis. */
export interface Seen extends Position {
  /** The id of the Redis data set that this node's in-memory copy was loaded from. Empty if that data set has no id. */
  readonly id: string
}

/** The state of the store in Redis. */
export interface Head extends Position {
  /** The store's id. It is empty until the first write. */
  readonly id: string
  /** Whether an operator has restored this store or accepted its data loss. */
  readonly isConfirmed: boolean
  /**
   * Whether Redis has an older state than this node's copy, and has not yet raised its versions by starting a new
   * epoch.
   */
  readonly isBehind: boolean
}

export interface ChangesPage extends Head {
  readonly changes: readonly StateChange[]
  /** Why Redis refuses writes, if it does. */
  readonly refusal: string | undefined
}

export interface EntriesPage extends Head {
  readonly entries: readonly Versioned[]
  /** The cursor of the next page. Undefined on the last page. */
  readonly cursor: string | undefined
}

type HeadReply = [epoch: string, version: string, id: string, isConfirmed: number, isBehind: number]
type Reply<Content> = [head: HeadReply, content: Content, refusal?: string]
type WriteReply = ['written', version: string] | ['conflict', epoch: string, key: Key, field: string | null]

/** Accesses one store in Redis by calling the Lua scripts and decoding their replies. It does not retry. */
export class RedisData {
  readonly #commands: Connection
  /** A separate connection for blocking reads, which would otherwise delay other commands. */
  readonly #blocking: Connection
  readonly #prefix: string
  readonly #stream: string

  constructor(target: RedisTarget, keyPrefix: string) {
    this.#commands = new Connection(target)
    this.#blocking = new Connection(target)
    // The hash tag keeps all keys in one hash slot, which sharded servers require for the keys of a script.
    this.#prefix = `${keyPrefix}:{store}:`
    this.#stream = `${this.#prefix}changes`
  }

  async readChanges(seen: Seen, after: Version): Promise<ChangesPage> {
    const probe = `${this.#prefix}probe`
    const [head, page, refusal] = await this.#run<Reply<[Key, string?][]>>(READ_CHANGES, seen, [after], [probe])
    const changes = page.map(([key, value], at): StateChange => {
      const change = { key, version: after + at + 1 }
      return value === undefined ? { kind: 'delete', ...change } : { kind: 'put', entry: { ...change, value } }
    })
    return { ...toHead(head), changes, refusal }
  }

  async readEntries(seen: Seen, cursor = '0'): Promise<EntriesPage> {
    const [head, [next, fields]] = await this.#run<Reply<[string, string[]]>>(READ_ENTRIES, seen, [cursor])
    const entries: Versioned[] = []
    for (let at = 0; at < fields.length; at += 2)
      entries.push(toEntry((fields[at] as string).slice(1), fields[at + 1] as string, head[0]))
    return { ...toHead(head), entries, cursor: next === '0' ? undefined : next }
  }

  /**
   * Writes idempotently. A retry with the same name and content changes nothing and returns the first attempt's
   * outcome.
   */
  async write(seen: Seen, writes: readonly Write[], name: string): Promise<Outcome> {
    const args = writes.flatMap(({ key, expected, value }) =>
      value === undefined ? [key, expected, 'delete', ''] : [key, expected, 'put', value],
    )
    // Hash the content too, because a cluster that was restored from a backup reuses its write names.
    const receipt = `${this.#prefix}receipt:${hash('sha256', JSON.stringify([name, args]), 'base64url')}`
    const reply = await this.#run<WriteReply>(WRITE, seen, args, [receipt])
    if (reply[0] === 'written') return { kind: 'written', version: Number(reply[1]) }
    const [, epoch, key, field] = reply
    return { kind: 'conflict', current: field === null ? undefined : toEntry(key, field, epoch) }
  }

  /**
   * Records in Redis that an operator has confirmed the data set with this id, so that all clusters adopt it even if
   * tokens are missing from it. Returns false if the data in Redis has a different id by now.
   */
  async confirm(seen: Seen, id: string): Promise<boolean> {
    return (await this.#run<number>(CONFIRM, seen, [id])) === 1
  }

  /** Resolves when there is a later change, or after a second. */
  async waitForChange(after: Version): Promise<void> {
    await this.#blocking.call('xread', ['COUNT', 1, 'BLOCK', BLOCK_MS, 'STREAMS', this.#stream, `${after}-0`])
  }

  reconnect(): void {
    this.#commands.reconnect()
    this.#blocking.reconnect()
  }

  close(): void {
    this.#commands.close()
    this.#blocking.close()
  }

  async #run<T>(script: string, seen: Seen, args: (string | number)[], moreKeys: string[] = []): Promise<T> {
    const keys = [`${this.#prefix}data`, this.#stream, ...moreKeys]
    return (await this.#commands.evaluate(script, keys, [seen.epoch, seen.version, seen.id, ...args])) as T
  }
}

function toHead([epoch, version, id, isConfirmed, isBehind]: HeadReply): Head {
  return {
    epoch: Number(epoch),
    version: Number(version),
    id,
    isConfirmed: isConfirmed === 1,
    isBehind: isBehind === 1,
  }
}

function toEntry(key: Key, field: string, epoch: string): Versioned {
  const space = field.indexOf(' ')
  return { key, value: field.slice(space + 1), version: Math.max(Number(field.slice(0, space)), Number(epoch)) }
}
