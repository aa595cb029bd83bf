import { hash } from 'node:crypto'
import { Redis } from 'ioredis'
import { type RedisTarget, toClientOptions } from './client-options.ts'
import { RedisFailure } from './redis-failure.ts'

type Argument = string | number

const NOT_CONNECTED = 'there is no connection'

/** One connection to the primary, which reconnects by itself. Every command rejects with a `RedisFailure`. */
export class Connection {
  readonly #client: Redis
  readonly #closed = new AbortController()
  #problem = NOT_CONNECTED
  /** Set if SELECT failed. ioredis would otherwise silently continue with database 0. */
  #hasWrongDatabase = false

  constructor(target: RedisTarget) {
    this.#client = new Redis(toClientOptions(target, this.#closed.signal))
    this.#client.on('error', (error: NodeJS.ErrnoException & { command?: { name: string } }) => {
      // If all addresses of a host name fail, the error has a code but no message.
      this.#problem = error.message || (error.code ?? NOT_CONNECTED)
      if (error.command?.name === 'select') this.#hasWrongDatabase = true
    })
    this.#client.on('connecting', () => {
      this.#hasWrongDatabase = false
    })
    this.#client.on('ready', () => {
      if (this.#hasWrongDatabase) this.#client.disconnect(true)
      else this.#problem = NOT_CONNECTED
    })
  }

  async call(command: string, args: Argument[]): Promise<unknown> {
    // ioredis stops reconnecting if it cannot create a socket, so restart it. Its `error` event reports the reason.
    if (this.#client.status === 'end' && !this.#closed.signal.aborted) this.#client.connect().catch(() => undefined)
    if (this.#client.status !== 'ready' || this.#hasWrongDatabase) throw new RedisFailure(this.#problem)
    try {
      return await this.#client.call(command, args)
    } catch (error) {
      const { name, message } = error as Error
      throw new RedisFailure(name === 'ReplyError' ? message : this.#problem)
    }
  }

  /** Runs a Lua script with EVALSHA, and falls back to EVAL if the server has not cached it. */
  async evaluate(script: string, keys: readonly string[], args: readonly Argument[]): Promise<unknown> {
    const rest = [keys.length, ...keys, ...args]
    try {
      return await this.call('evalsha', [hash('sha1', script), ...rest])
    } catch (error) {
      if (!(error as Error).message.startsWith('NOSCRIPT')) throw error
      return await this.call('eval', [script, ...rest])
    }
  }

  /** Reconnects, which resolves the primary again. Commands in flight fail. */
  reconnect(): void {
    if (this.#client.status === 'ready') this.#client.disconnect(true)
  }

  close(): void {
    this.#client.disconnect()
    this.#closed.abort()
  }
}
