import { createPublicKey, type KeyObject } from 'node:crypto'
import { attempt, type BackoffLimits, type Clock, computeRetryMs, type Logger } from '@waiter/base'
import type { JWK } from 'jose'
import { algorithmsOf, type TokenAlgorithm } from './algorithms.ts'
import type { FetchJson } from './fetch-json.ts'

/** The limit on keys in a key set. Real providers publish only a few. */
const KEYS_MAX = 100
const KEY_ID_CHARS_MAX = 256
/** Limits how often an unknown key id triggers a refetch, because any client can invent ids. */
const REFETCH_MS_MIN = 10_000
/** The retry delays after a failed fetch. */
const RETRY: BackoffLimits = { firstMs: 1_000, maxMs: 60_000 }

export interface KeySetOptions {
  /** Returns the JWKS URL, or throws if the provider does not publish one. */
  readonly findUrl: (signal: AbortSignal) => Promise<string>
  readonly updateIntervalMs: number
  readonly timeoutMs: number
  readonly algorithms: readonly TokenAlgorithm[]
  readonly fetchJson: FetchJson
  readonly clock: Clock
  /** The source of jitter for retries. Defaults to `Math.random`. */
  readonly random?: () => number
  readonly log: Logger
}

interface TokenKey {
  readonly id: string | undefined
  readonly algorithms: readonly string[]
  readonly key: KeyObject
  /** The key as fetched, in serialized form. */
  readonly text: string
}

/**
 * Caches the public keys of an identity provider (JWKS). They are fetched periodically, and when a token names an
 * unknown key. The cached keys stay in use while the provider is unreachable.
 */
export class KeySet {
  readonly #options: KeySetOptions
  #keys: readonly TokenKey[] = []
  #generation = 0
  #triedAtMs = Number.NEGATIVE_INFINITY
  #fetchedAtMs: number | undefined
  #failures = 0
  #url: string | undefined
  #problem: string | undefined
  #running: Promise<void> | undefined
  #cancelTimer: (() => void) | undefined
  readonly #end = new AbortController()

  constructor(options: KeySetOptions) {
    this.#options = options
  }

  /** Changes whenever the keys change, which invalidates earlier verifications. */
  get generation(): number {
    return this.#generation
  }

  start(): void {
    void this.refresh()
  }

  stop(): void {
    this.#end.abort()
    this.#cancelTimer?.()
  }

  /** Returns the key for a bearer token. An unknown key id triggers a refetch, unless one happened very recently. */
  async find(keyId: string, algorithm: string): Promise<KeyObject | undefined> {
    if (!this.#keys.some(({ id }) => id === keyId)) {
      const isTooSoon = this.#options.clock.nowMs() < this.#triedAtMs + REFETCH_MS_MIN
      if (this.#running !== undefined || !isTooSoon) await this.refresh()
    }
    return this.#keys.find(({ id, algorithms }) => id === keyId && algorithms.includes(algorithm))?.key
  }

  /** Returns the cached keys that may have signed an ID token. Both the token and the key may lack an id. */
  findAll(keyId: string | undefined, algorithm: string): readonly KeyObject[] {
    return this.#keys
      .filter(({ id = keyId, algorithms }) => (keyId === undefined || id === keyId) && algorithms.includes(algorithm))
      .map(({ key }) => key)
  }

  /** Resolves when the pending fetch, if any, has succeeded or failed. */
  async whenAnswered(): Promise<void> {
    await this.#running
  }

  /** Returns the data for `/state`. */
  state(): Readonly<Record<string, unknown>> {
    return {
      url: this.#url ?? null,
      'key-ids': [...new Set(this.#keys.flatMap(({ id }) => id ?? []))],
      'last-update-time': this.#fetchedAtMs === undefined ? null : new Date(this.#fetchedAtMs).toISOString(),
      ...(this.#problem === undefined ? {} : { problem: this.#problem }),
    }
  }

  /** Fetches the keys now, or joins a running fetch. Never rejects. */
  refresh(): Promise<void> {
    if (this.#end.signal.aborted) return Promise.resolve()
    this.#running ??= this.#fetch().finally(() => {
      this.#running = undefined
      this.#schedule()
    })
    return this.#running
  }

  async #fetch(): Promise<void> {
    const { findUrl, timeoutMs, clock, log } = this.#options
    this.#triedAtMs = clock.nowMs()
    try {
      const url = await findUrl(this.#end.signal)
      this.#url = url
      const answer = await this.#options.fetchJson({ url, timeoutMs, signal: this.#end.signal })
      this.#replace(readKeys(answer, this.#options.algorithms))
      this.#fetchedAtMs = clock.wallMs()
      this.#failures = 0
      this.#problem = undefined
    } catch (error) {
      if (this.#end.signal.aborted) return
      this.#failures += 1
      this.#problem = `could not fetch the keys: ${reasonOf(error)}`
      log.warn(
        { url: this.#url, err: error, keys: this.#keys.length },
        'could not fetch the keys of the identity provider',
      )
    }
  }

  /** Replaces the cached keys, unless they are unchanged. */
  #replace(keys: readonly TokenKey[]): void {
    const textOf = (list: readonly TokenKey[]): string => JSON.stringify(list.map(({ text }) => text).sort())
    if (textOf(keys) === textOf(this.#keys)) return
    this.#keys = keys
    this.#generation += 1
  }

  #schedule(): void {
    this.#cancelTimer?.()
    if (this.#end.signal.aborted) return
    const { updateIntervalMs, clock, random = Math.random } = this.#options
    const retryMs = computeRetryMs(RETRY, this.#failures - 1, random)
    const delayMs = this.#failures === 0 ? updateIntervalMs : Math.min(retryMs, updateIntervalMs)
    this.#cancelTimer = clock.schedule(delayMs, () => void this.refresh())
  }
}

function reasonOf(error: unknown): string {
  const { message, cause } = error as Error
  return cause instanceof Error ? `${message} (${cause.message})` : message
}

/** Skips keys that cannot be used, such as those for encryption or for other algorithms. */
function readKeys(answer: unknown, wanted: readonly TokenAlgorithm[]): readonly TokenKey[] {
  const list = (answer as { readonly keys?: unknown } | null)?.keys
  if (!Array.isArray(list)) throw new Error('its answer has no list `keys`')
  if (list.length > KEYS_MAX) throw new Error(`its answer has more than ${KEYS_MAX} keys`)
  const keys = list.flatMap((jwk: JWK | null) => readKey(jwk ?? {}, wanted) ?? [])
  if (keys.length === 0) throw new Error(`its answer has no key for ${wanted.join(' or ')}`)
  return keys
}

function readKey(jwk: JWK, wanted: readonly TokenAlgorithm[]): TokenKey | undefined {
  const algorithms = algorithmsOf(jwk).filter(algorithm => wanted.includes(algorithm))
  const id = typeof jwk.kid === 'string' && jwk.kid !== '' ? jwk.kid : undefined
  if (algorithms.length === 0 || (id?.length ?? 0) > KEY_ID_CHARS_MAX) return undefined
  const publicPart = publicPartOf(jwk)
  const key = attempt(() => createPublicKey({ format: 'jwk', key: { ...publicPart } }))
  return key && { id, algorithms, key, text: JSON.stringify([id, algorithms, publicPart]) }
}

/** Keeps only the public fields, in case a provider publishes private key material by mistake. */
function publicPartOf({ kty, crv, n, e, x, y }: JWK): JWK {
  return JSON.parse(JSON.stringify({ kty, crv, n, e, x, y })) as JWK
}
