import { quoteWord, WaiterError } from '@waiter/base'
import type { JsonObject } from '@waiter/documents'
import type { DeploymentReport } from '@waiter/status'
import type { WaiterApi } from '../../http/waiter-api.ts'
import { FIXED_PORT, settleFixedPort } from '../keys/fixed-port.ts'

/** A server may open a port for metrics or a debugger some time before `$PORT`. */
const CLOSED_MS_MIN = 10_000
const COST = 'It runs once at a time, so an update stops it first.'

export interface PortFinderOptions {
  readonly api: Pick<WaiterApi, 'listTokens' | 'writeToken'>
  readonly token: string
  /** The new token, as this deployment has written it. */
  readonly body: JsonObject
  tell(text: string): void
  nowMs(): number
}

/** Follows the first start of a new token, and sets `fixed-port` if the instance listens on one other port. */
export class PortFinder {
  /** The port that has been set. */
  port: number | undefined
  /** The token as it was last written. */
  body: JsonObject
  readonly #options: PortFinderOptions
  #closedSinceMs: number | undefined
  #hasTried: boolean

  constructor(options: PortFinderOptions) {
    this.#options = options
    this.body = options.body
    this.#hasTried = options.body[FIXED_PORT] !== undefined || options.body['image'] !== undefined
  }

  /** Takes a report on the newest write. Returns the etag of a further write, if it has made one. */
  readonly rewrite = async (report: DeploymentReport): Promise<string | undefined> => {
    const { state, symptom, etag, 'other-port': port } = report
    const isClosed = symptom === 'closed-port' || symptom === 'other-port'
    if (this.port !== undefined) return state === 'failed' && isClosed ? await this.#takeBack(etag) : undefined
    const nowMs = this.#options.nowMs()
    this.#closedSinceMs = state === 'starting' && isClosed ? (this.#closedSinceMs ?? nowMs) : undefined
    if (this.#hasTried || port === undefined || nowMs - (this.#closedSinceMs ?? nowMs) < CLOSED_MS_MIN) return undefined
    this.#hasTried = true
    return await this.#set(port, etag)
  }

  async #set(port: number, etag: string): Promise<string | undefined> {
    const { api, token, body, tell } = this.#options
    const seen = `It listens on port ${port}, and not on $PORT.`
    // The port may be that of a debugger or an administrator's page, which nobody should publish by accident.
    const permitsOthers = (body['permitted-user'] ?? body['run-as-user']) !== body['run-as-user']
    if (body['authentication'] === 'disabled' || permitsOthers) {
      tell(`${seen} Others may use this token, so that port is used only if you deploy with --port ${port}.`)
      return undefined
    }
    // The other token may be asleep, and could not wake while this one runs.
    const others = await this.#ask(seen, () => api.listTokens({ [FIXED_PORT]: String(port) }))
    if (others === undefined) return undefined
    if (others.length > 0) {
      const advice = `Make the application listen on $PORT, or deploy with --port ${port} to take turns with that token.`
      tell(`${seen} Another token has that fixed port, and only one of them could run on a host. ${advice}`)
      return undefined
    }
    const written = await this.#write(settleFixedPort({ ...body, [FIXED_PORT]: port }), etag, seen)
    if (written === undefined) return undefined
    this.port = port
    tell(`${seen} The token now has ${FIXED_PORT}: ${port} and single-instance: true. ${COST}`)
    // Nothing tells the two apart at this moment: the port for metrics of a slow server passes the health check too.
    const added = [FIXED_PORT, 'single-instance'].filter(key => body[key] === undefined)
    const undo = `waiter update ${quoteWord(token)} ${added.map(key => `--unset ${key}`).join(' ')}`
    tell(`If it opens $PORT later, and ${port} is for something else such as metrics, undo this: ${undo}`)
    return written
  }

  /** A slow server that does use `$PORT` fails with the guess, because it then opens one port twice. */
  async #takeBack(etag: string): Promise<string | undefined> {
    const seen = `It does not start with ${FIXED_PORT}: ${this.port}.`
    this.port = undefined
    const written = await this.#write(this.#options.body, etag, seen)
    if (written !== undefined) this.#options.tell(`${seen} The token is as before, and waits for $PORT again.`)
    return written
  }

  async #write(body: JsonObject, etag: string, seen: string): Promise<string | undefined> {
    const { api, token } = this.#options
    const written = await this.#ask(seen, () => api.writeToken(token, body, etag))
    if (written !== undefined) this.body = body
    return written?.etag
  }

  async #ask<Answer>(seen: string, request: () => Promise<Answer>): Promise<Answer | undefined> {
    try {
      return await request()
    } catch (error) {
      if (!(error instanceof WaiterError)) throw error
      this.#options.tell(`${seen} ${FIXED_PORT} could not be changed: ${error.message}`)
      return undefined
    }
  }
}
