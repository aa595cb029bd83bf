import { once } from 'node:events'
import http, { type Agent, type IncomingMessage } from 'node:http'
import https, { type RequestOptions } from 'node:https'
import { text } from 'node:stream/consumers'
import type { InstalledWaiter } from './fixture.ts'

/** It answers with its pod's name after `?ms=`. On SIGTERM it exits at once, so only Waiter can save its requests. */
export const BACKEND = `process.on('SIGTERM', () => process.exit())
require('http').createServer((request, response) => {
  request.resume()
  setTimeout(() => response.end(require('os').hostname()), Number(request.url.split('?ms=')[1] ?? 0))
}).listen(process.env.PORT0)`

const LONG_MS = 10_000
const PAUSE_MS = 200
const REQUEST_MS_MAX = 90_000

/**
 * Sends five POSTs a second; Waiter cannot hide their failure by a retry. They take 10 s and no time in turn, and use
 * kept and new connections in turn.
 */
export class Traffic {
  /** When each pod has last finished a POST of 10 s, by `performance.now()`. */
  readonly lastLongAnswersMs = new Map<string, number>()
  answered = 0
  readonly #failures: string[] = []
  readonly #running = new Set<Promise<void>>()
  /** It closes idle connections before a stopping router does. */
  readonly #agent: Agent
  readonly #tls: RequestOptions | undefined
  readonly #timer: NodeJS.Timeout

  /** @param tls the options for a URL with `https` */
  constructor(waiter: Omit<InstalledWaiter, 'url'>, token: string, tls?: RequestOptions) {
    this.#tls = tls
    this.#agent = new (tls ? https : http).Agent({ keepAlive: true, timeout: 4_000 })
    const headers = { authorization: `Bearer ${waiter.key}`, 'x-waiter-token': token }
    let sent = 0
    this.#timer = setInterval(() => {
      sent += 1
      const url = `${waiter.routersUrl}/?ms=${sent % 2 === 0 ? 0 : LONG_MS}`
      const description = `${url}, sent at ${new Date().toISOString()}`
      const running: Promise<void> = this.#send(url, headers, sent % 4 < 2 ? this.#agent : false)
        .catch(error => void this.#failures.push(`${description}, failed at ${new Date().toISOString()}: ${error}`))
        .finally(() => this.#running.delete(running))
      this.#running.add(running)
    }, PAUSE_MS)
  }

  /** Returns the requests that have failed since the last call. */
  takeFailures(): string[] {
    return this.#failures.splice(0)
  }

  /** Resolves when all requests have ended. */
  async stop(): Promise<void> {
    clearInterval(this.#timer)
    await Promise.all(this.#running)
    this.#agent.destroy()
  }

  async #send(url: string, headers: Record<string, string>, agent: Agent | false): Promise<void> {
    const options = { ...this.#tls, method: 'POST', headers, agent, signal: AbortSignal.timeout(REQUEST_MS_MAX) }
    const outgoing = (this.#tls ? https : http).request(url, options)
    // After the response has begun, its body reports a broken connection.
    outgoing.on('error', () => undefined).end('order')
    const [response] = (await once(outgoing, 'response')) as [IncomingMessage]
    const body = await text(response)
    if (response.statusCode !== 200) throw new Error(`${response.statusCode} ${body.slice(0, 500)}`)
    if (url.endsWith(`=${LONG_MS}`)) this.lastLongAnswersMs.set(body, performance.now())
    this.answered += 1
  }
}
