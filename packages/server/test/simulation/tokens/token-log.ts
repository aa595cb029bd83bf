import { STORE_PREFIXES, type TokenRecord } from '@waiter/services'
import { editableOf } from '@waiter/services/status'
import type { Program } from './programs.ts'
import type { TokenWorld } from './token-world.ts'

/** The state of a token since it was last created or deleted. */
export interface TokenLife {
  /** Undefined if the token is deleted. */
  record: TokenRecord | undefined
  readonly sinceMs: number
  /** When a good version first answered a request as the token's latest version, outside a split. */
  goodSinceMs: number | undefined
  /** When a write last followed one that had `maintenance`. */
  maintenanceAtMs?: number
}

/** Follows the committed writes of tokens, without delay and independently of any node. */
export class TokenLog {
  readonly #world: TokenWorld
  readonly #lives = new Map<string, TokenLife>()

  constructor(world: TokenWorld) {
    this.#world = world
    void this.#follow()
  }

  find(token: string): TokenLife | undefined {
    return this.#lives.get(token)
  }

  editableOf(token: string): Record<string, unknown> | undefined {
    const record = this.find(token)?.record
    return record && editableOf(record)
  }

  /** Records that a program has answered a request. */
  served({ token, version, behaviour }: Program): void {
    const life = this.find(token)
    if (behaviour === 'good' && life?.record?.version === version && life.record['traffic-split'] === undefined)
      life.goodSinceMs ??= this.#world.time.nowMs
  }

  async #follow(): Promise<void> {
    const { store, time } = this.#world
    for await (const change of store.watch(STORE_PREFIXES.tokens, new AbortController().signal)) {
      if (change.kind !== 'put') continue
      const { key, value } = change.entry
      const token = key.slice(STORE_PREFIXES.tokens.length)
      const stored = JSON.parse(value) as TokenRecord
      const record = stored.deleted === true ? undefined : stored
      const life = this.find(token)
      if (life?.record?.maintenance !== undefined) life.maintenanceAtMs = time.nowMs
      if (life?.record !== undefined && record !== undefined) life.record = record
      else this.#lives.set(token, { record, sinceMs: time.nowMs, goodSinceMs: undefined })
      const extras = JSON.stringify([stored['traffic-split'], stored.maintenance, stored['single-instance']])
      this.#world.note(`stored ${record === undefined ? `the deletion of ${token}` : `"${record.cmd}" ${extras}`}`)
    }
  }
}
