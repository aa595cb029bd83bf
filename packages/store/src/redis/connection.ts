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
  /** The client would go on with database 0. */
  #hasWrongDatabase = false

  constructor(target: RedisTarget) {
    this.#client = new Redis(toClientOptions(target, this.#closed.signal))
    this.#client.on('error', (error: NodeJS.ErrnoException & { command?: { name: string } }) => {
      // If all addresses of a name fail, the error has only a code.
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
    // The client gives up if it cannot even create a socket. Its `error` event has the reason.
    if (this.#client.status === 'end' && !this.#closed.signal.aborted) this.#client.connect().catch(() => undefined)
    if (this.#client.status !== 'ready' || this.#hasWrongDatabase) throw new RedisFailure(this.#problem)
    try {
      return await this.#client.call(command, args)
    } catch (error) {
      const { name, message } = error as Error
      throw new RedisFailure(name === 'ReplyError' ? message : this.#problem)
    }
  }

  /** Sends the text of the script only if the server does not know it yet. */
  async evaluate(script: string, keys: readonly string[], args: readonly Argument[]): Promise<unknown> {
    const rest = [keys.length, ...keys, ...args]
    try {
      return await this.call('evalsha', [hash('sha1', script), ...rest])
    } catch (error) {
      if (!(error as Error).message.startsWith('NOSCRIPT')) throw error
      return await this.call('eval', [script, ...rest])
    }
  }

  /** Looks the primary up again. Commands that are in flight fail. */
  reconnect(): void {
    if (this.#client.status === 'ready') this.#client.disconnect(true)
  }

  close(): void {
    this.#client.disconnect()
    this.#closed.abort()
  }
}
