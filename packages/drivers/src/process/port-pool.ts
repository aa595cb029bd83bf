import { createServer } from 'node:net'
import type { Millis, Prng } from '@waiter/base'
import { schedulerError } from '@waiter/schedulers'

/** The inclusive range of ports that instances may use. */
export interface PortRange {
  readonly first: number
  readonly last: number
}

export interface PortPoolOptions {
  readonly range: PortRange
  /** How long a released port stays unused, so that late packets and stale clients do not reach a new instance. */
  readonly quarantineMs: number
  readonly prng: Prng
  nowMs(): Millis
  /** Whether no other program uses a number. Default: a test that binds the port. */
  readonly isFree?: (port: number) => Promise<boolean>
}

/**
 * Why a given port cannot be had: an instance or another program has it, it rests, it is kept for its last holder, or
 * binding it is not permitted.
 */
export type PortRefusal = 'used' | 'foreign' | 'resting' | 'kept' | 'forbidden'

/** Refusals of one port with at most this pause between them count as one. */
const REFUSAL_PAUSE_MS_MAX = 10_000

/**
 * Assigns local ports, each to one instance at a time. The addresses of containers have a pool too, as numbers.
 *
 * Each port is test-bound on all addresses first, so ports that other programs use are skipped. The search starts at a
 * random port, so that several Waiters on one machine rarely collide.
 */
export class PortPool {
  #options: PortPoolOptions
  readonly #used = new Set<number>()
  readonly #restsUntilMs = new Map<number, number>()
  /** Who may claim a port although it rests, and what others are told. */
  readonly #lastHolders = new Map<number, { readonly holder: string; readonly reason: PortRefusal }>()
  readonly #refusals = new Map<number, { readonly sinceMs: Millis; readonly lastMs: Millis }>()
  #next: number

  constructor(options: PortPoolOptions) {
    this.#options = options
    this.#next = options.range.first + options.prng.below(this.#size())
  }

  /** Changes the range. Numbers outside of it may still be released, but are not assigned again. */
  moveTo(range: PortRange): void {
    this.#options = { ...this.#options, range }
    if (!this.#isInRange(this.#next)) this.#next = range.first + this.#options.prng.below(this.#size())
  }

  /**
   * Reserves `count` ports for one instance.
   *
   * @throws WaiterError `WTR_NO_FREE_PORT` (retryable) when too few ports are free; none stay reserved then
   */
  async reserve(count: number): Promise<readonly number[]> {
    const reserved: number[] = []
    for (let tried = 0; tried < this.#size() && reserved.length < count; tried++) {
      const port = this.#takeCandidate()
      if (port !== null && (await this.#tryPort(port))) reserved.push(port)
    }
    // If too few ports are free, use recently released (quarantined) ones, oldest first. Reusing a port early is less
    // harmful than starting no instance until the quarantine ends, by default after two minutes.
    for (const port of reserved.length < count ? [...this.#restsUntilMs.keys()] : []) {
      if (reserved.length === count) break
      if (!this.#restsUntilMs.delete(port)) continue // another launch took it meanwhile
      if (await this.#tryPort(port)) reserved.push(port)
    }
    if (reserved.length === count) return reserved
    for (const port of reserved) this.#used.delete(port)
    const { first, last } = this.#options.range
    throw schedulerError('WTR_NO_FREE_PORT', {
      cause: 'no-ports',
      message:
        `Only ${reserved.length} of ${count} ports are free in ${first}-${last}: ${this.#used.size} are used by instances ` +
        `and ${this.#restsUntilMs.size} rest after use.`,
      advice: 'Widen the port range or stop instances.',
    })
  }

  /** Reserves a given port, also outside the range. Otherwise returns why not, and for how long that has been so. */
  async claim(port: number, holder: string): Promise<{ reason: PortRefusal; forMs: number } | undefined> {
    const reason = await this.#tryClaim(port, holder)
    const before = this.#refusals.get(port)
    this.#refusals.delete(port)
    if (reason === undefined) return undefined
    const lastMs = this.#options.nowMs()
    const sinceMs = before !== undefined && lastMs - before.lastMs <= REFUSAL_PAUSE_MS_MAX ? before.sinceMs : lastMs
    this.#refusals.set(port, { sinceMs, lastMs })
    return { reason, forMs: lastMs - sinceMs }
  }

  async #tryClaim(port: number, holder: string): Promise<PortRefusal | undefined> {
    if (this.#used.has(port)) return 'used'
    const rests = (this.#restsUntilMs.get(port) ?? Number.NEGATIVE_INFINITY) > this.#options.nowMs()
    const last = this.#lastHolders.get(port)
    if (rests && last?.holder !== holder) return last?.reason ?? 'resting'
    this.#used.add(port) // before the await, so that no other call tries this port
    const error = await tryBind(port)
    if (error === undefined) {
      this.#restsUntilMs.delete(port)
      return undefined
    }
    this.#used.delete(port)
    return error.code === 'EACCES' ? 'forbidden' : 'foreign'
  }

  async #tryPort(port: number): Promise<boolean> {
    this.#used.add(port) // before the await, so that no other call tries this port
    if (this.#isInRange(port) && (await (this.#options.isFree ?? canBind)(port))) return true
    this.#used.delete(port)
    return false
  }

  /** Marks the ports of an adopted instance as used. */
  adopt(ports: readonly number[]): void {
    for (const port of ports) this.#used.add(port)
  }

  /** Releases ports. They are quarantined until `quarantineMs` after `sinceMs` (default: now), except for `holder`. */
  release(ports: readonly number[], sinceMs: number = this.#options.nowMs(), holder?: string): void {
    for (const port of ports) {
      if (holder === undefined) this.#lastHolders.delete(port)
      else this.#lastHolders.set(port, { holder, reason: 'resting' })
      this.#rest(port, sinceMs + this.#options.quarantineMs)
    }
  }

  /** Releases a port at which no request will arrive. Only `holder` can have it until `forMs` after `sinceMs`. */
  keepFor(port: number, holder: string, forMs: number, sinceMs: number = this.#options.nowMs()): void {
    this.#lastHolders.set(port, { holder, reason: 'kept' })
    this.#rest(port, sinceMs + forMs)
  }

  #rest(port: number, untilMs: number): void {
    this.#used.delete(port)
    this.#restsUntilMs.delete(port) // kept in the order of release
    this.#restsUntilMs.set(port, untilMs)
  }

  /** Releases ports that were never used. They can be reused at once. */
  releaseUnused(ports: readonly number[]): void {
    for (const port of ports) this.#used.delete(port)
  }

  #takeCandidate(): number | null {
    const { range, nowMs } = this.#options
    const port = this.#next
    this.#next = port >= range.last ? range.first : port + 1
    if (this.#used.has(port)) return null
    const restsUntilMs = this.#restsUntilMs.get(port)
    if (restsUntilMs === undefined) return port
    if (restsUntilMs > nowMs()) return null
    this.#restsUntilMs.delete(port)
    return port
  }

  #isInRange(port: number): boolean {
    return port >= this.#options.range.first && port <= this.#options.range.last
  }

  #size(): number {
    return this.#options.range.last - this.#options.range.first + 1
  }
}

async function canBind(port: number): Promise<boolean> {
  return (await tryBind(port)) === undefined
}

/**
 * Tests a port by binding it on all IPv4 and IPv6 addresses, which fails if any address has a listener on that port.
 */
function tryBind(port: number): Promise<NodeJS.ErrnoException | undefined> {
  return new Promise(resolve => {
    const server = createServer(socket => socket.destroy())
    server.once('error', resolve)
    server.listen({ port, exclusive: true }, () => server.close(() => resolve(undefined)))
  })
}
