import {
  editableOf,
  type RolloutRecord,
  type SecretsRecord,
  type SecretsRef,
  STORE_PREFIXES,
  secretsRefOf,
  type TokenRecord,
  writesOf,
} from '@waiter/services'
import type { Program } from './programs.ts'
import type { SimInstance } from './sim-instance.ts'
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
  /** True if a user has tried to kill a service of the token since its last write. */
  isKilled?: boolean
}

/** Follows the committed writes of tokens, without delay and independently of any node. */
export class TokenLog {
  readonly #world: TokenWorld
  readonly #lives = new Map<string, TokenLife>()
  readonly #secrets = new Map<string, SecretsRecord>()
  /** The versions that were withdrawn at any time, as `token version`. */
  readonly #withdrawn = new Set<string>()
  /** The versions that were followed by an earlier one at any time, in the same form. */
  readonly #left = new Set<string>()
  readonly #releases = new Set<string>()

  constructor(world: TokenWorld) {
    this.#world = world
    void this.#follow<TokenRecord>(STORE_PREFIXES.tokens, (token, stored) => stored && this.#written(token, stored))
    void this.#follow<SecretsRecord>(STORE_PREFIXES.secrets, (token, record) =>
      record === undefined ? this.#secrets.delete(token) : this.#secrets.set(token, record),
    )
    void this.#follow<RolloutRecord>(STORE_PREFIXES.rollouts, (token, record) => {
      for (const { write } of record?.withdrawn ?? []) this.#withdrawn.add(`${token} ${write?.version}`)
    })
    void this.#follow(STORE_PREFIXES.releases, (id, record) =>
      this.#releases[record === undefined ? 'delete' : 'add'](id),
    )
  }

  find(token: string): TokenLife | undefined {
    return this.#lives.get(token)
  }

  editableOf(token: string): Record<string, unknown> | undefined {
    const record = this.find(token)?.record
    return record && editableOf(record)
  }

  /** Returns the present revision of these secrets, or undefined if they were removed. */
  revisionOf({ token, id }: SecretsRef): number | undefined {
    const record = this.#secrets.get(token)
    return record?.id === id ? record.revision : undefined
  }

  /** Whether the token's history still has a write of the instance's version. The first secret makes a new version. */
  isInHistory({ program: { token, version }, definition }: SimInstance): boolean {
    const record = this.find(token)?.record
    const id = secretsRefOf(definition.core)?.id
    return (
      record !== undefined && writesOf(record).some(write => write.version === version && write['secrets-id'] === id)
    )
  }

  wasWithdrawn({ token, version }: Pick<Program, 'token' | 'version'>): boolean {
    return this.#withdrawn.has(`${token} ${version}`)
  }

  wasRolledBack({ token, version }: Program): boolean {
    return this.#left.has(`${token} ${version}`)
  }

  isSplit(token: string): boolean {
    return this.find(token)?.record?.['traffic-split'] !== undefined
  }

  hasRelease(id: string): boolean {
    return this.#releases.has(id)
  }

  /** Records that a program has answered a request. */
  served({ token, version, behaviour }: Program): void {
    const life = this.find(token)
    if (behaviour === 'good' && life?.record?.version === version && life.record['traffic-split'] === undefined)
      life.goodSinceMs ??= this.#world.time.nowMs
  }

  async #follow<Stored>(prefix: string, onChange: (name: string, stored: Stored | undefined) => void): Promise<void> {
    for await (const change of this.#world.store.watch(prefix, new AbortController().signal))
      if (change.kind === 'put') onChange(change.entry.key.slice(prefix.length), JSON.parse(change.entry.value))
      else if (change.kind === 'delete') onChange(change.key.slice(prefix.length), undefined)
  }

  #written(token: string, stored: TokenRecord): void {
    const { nowMs } = this.#world.time
    const record = stored.deleted === true ? undefined : stored
    const life = this.find(token)
    const earlier = writesOf(life?.record).map(({ version }) => version)
    // The operator numbers the versions, and a rollback may go further back than the history.
    const isLater = (version: string | undefined): boolean =>
      Number(version?.slice(1)) > Number(record?.version?.slice(1))
    const isUndone = (version: string | undefined, index: number): boolean =>
      index < earlier.indexOf(record?.version) || isLater(version)
    for (const version of earlier.filter(isUndone)) this.#left.add(`${token} ${version}`)
    if (life?.record?.maintenance !== undefined) life.maintenanceAtMs = nowMs
    if (life?.record !== undefined && record !== undefined) Object.assign(life, { record, isKilled: false })
    else this.#lives.set(token, { record, sinceMs: nowMs, goodSinceMs: undefined })
    const extras = JSON.stringify([stored['traffic-split'], stored.maintenance, stored['single-instance']])
    this.#world.note(`stored ${record === undefined ? `the deletion of ${token}` : `"${record.cmd}" ${extras}`}`)
  }
}
