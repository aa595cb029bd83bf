import { createPublicKey, type KeyObject } from 'node:crypto'
import type { Logger } from '@waiter/base'
import type { JWK } from 'jose'
import { algorithmsOf, type TokenAlgorithm } from './algorithms.ts'
import type { FetchJson } from './fetch-json.ts'

/** A real provider has only a handful. */
const KEYS_MAX = 100
const KEY_ID_CHARS_MAX = 256
/** An unknown key id asks for the keys again, at most this often: any client can invent ids. */
const REFETCH_MS_MIN = 10_000
/** After a failure they are asked for again after this, doubled with each further one. */
const RETRY_MS_MIN = 1_000
const RETRY_MS_MAX = 60_000

export interface KeySetOptions {
  /** Where the keys are; throws when the provider does not say it. */
  readonly findUrl: (signal: AbortSignal) => Promise<string>
  readonly updateIntervalMs: number
  readonly timeoutMs: number
  readonly algorithms: readonly TokenAlgorithm[]
  readonly fetchJson: FetchJson
  /** Since the epoch, for people. */
  readonly nowMs: () => number
  /** For spans of time: it never jumps. */
  readonly monotonicMs: () => number
  /** Calls back once, unless the function that it returns is called before. */
  readonly after: (delayMs: number, callback: () => void) => () => void
  readonly log: Logger
}

interface TokenKey {
  readonly id: string | undefined
  readonly algorithms: readonly string[]
  readonly key: KeyObject
  /** As it was fetched. */
  readonly text: string
}

/**
 * The public keys of an identity provider (JWKS). They are fetched every so often, and when a token names one
 * that is not known; while the provider does not answer, the keys from before remain.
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

  /** Changes whenever keys change: what was verified before may not be valid any more. */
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

  /** Returns the key of a bearer token. If its id is unknown, the provider is asked, unless it was asked a moment ago. */
  async find(keyId: string, algorithm: string): Promise<KeyObject | undefined> {
    if (!this.#keys.some(({ id }) => id === keyId)) {
      const isTooSoon = this.#options.monotonicMs() < this.#triedAtMs + REFETCH_MS_MIN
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

  /** Resolves when the provider has answered, or failed to, if it is being asked now. */
  async whenAnswered(): Promise<void> {
    await this.#running
  }

  /** For `/state`. */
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
    const { findUrl, timeoutMs, nowMs, monotonicMs, log } = this.#options
    this.#triedAtMs = monotonicMs()
    try {
      const url = await findUrl(this.#end.signal)
      this.#url = url
      const answer = await this.#options.fetchJson({ url, timeoutMs, signal: this.#end.signal })
      this.#replace(readKeys(answer, this.#options.algorithms))
      this.#fetchedAtMs = nowMs()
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

  /** The same keys again change nothing. */
  #replace(keys: readonly TokenKey[]): void {
    const textOf = (list: readonly TokenKey[]): string => JSON.stringify(list.map(({ text }) => text).sort())
    if (textOf(keys) === textOf(this.#keys)) return
    this.#keys = keys
    this.#generation += 1
  }

  #schedule(): void {
    this.#cancelTimer?.()
    if (this.#end.signal.aborted) return
    const { updateIntervalMs, after } = this.#options
    const retryMs = Math.min(RETRY_MS_MAX, RETRY_MS_MIN * 2 ** Math.min(this.#failures - 1, 10))
    const delayMs = this.#failures === 0 ? updateIntervalMs : Math.min(retryMs, updateIntervalMs)
    this.#cancelTimer = after(delayMs, () => void this.refresh())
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
  try {
    const key = createPublicKey({ format: 'jwk', key: { ...publicPart } })
    return { id, algorithms, key, text: JSON.stringify([id, algorithms, publicPart]) }
  } catch {
    return undefined
  }
}

/** Only what makes a public key: a provider that publishes private parts by mistake must not put them here. */
function publicPartOf({ kty, crv, n, e, x, y }: JWK): JWK {
  return JSON.parse(JSON.stringify({ kty, crv, n, e, x, y })) as JWK
}
