// Clients that send requests at random times, whether or not earlier ones were answered.
import { request } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { createPrng, type Prng } from '@waiter/base'
import type { Call } from './history.ts'
import { SERVICES, type Service } from './services.ts'

/** Longer than a fault, and the start of a replacement after it. */
const PATIENCE_MS = 40_000
const POST_SHARE = 1 / 3

export class Clients {
  /** While true, all requests are GETs. */
  onlyReads = false
  readonly #calls: Promise<Omit<Call, 'router'>>[] = []
  /** When each open request was sent, oldest first. */
  readonly #open = new Map<number, number>()
  #isStopped = false

  constructor(seed: number) {
    for (const [index, service] of SERVICES.entries()) void this.#keepSending(service, createPrng(seed + index + 1))
  }

  /** How long the oldest open request has waited. */
  get oldestMs(): number {
    return Date.now() - (this.#open.values().next().value ?? Date.now())
  }

  stop(): Promise<Omit<Call, 'router'>[]> {
    this.#isStopped = true
    return Promise.all(this.#calls)
  }

  async #keepSending({ name, perSecond }: Service, random: Prng): Promise<void> {
    while (!this.#isStopped) {
      const method = random.next() < POST_SHARE && !this.onlyReads ? 'POST' : 'GET'
      this.#calls.push(this.#call(this.#calls.length, name, method))
      await delay((-Math.log(1 - random.next()) * 1_000) / perSecond)
    }
  }

  async #call(id: number, service: string, method: string): Promise<Omit<Call, 'router'>> {
    const fromMs = Date.now()
    this.#open.set(id, fromMs)
    const failure = await send(id, service, method).catch((error: Error) => error.message)
    this.#open.delete(id)
    return { id, service, method, failure, fromMs, toMs: Date.now() }
  }
}

/** Sends a request once, on a new connection. Resolves with what was wrong with the response, if anything. */
function send(id: number, token: string, method: string): Promise<string | undefined> {
  const headers = { host: 'localhost', 'x-waiter-token': token, accept: 'application/json' }
  const options = { method, headers, agent: false, signal: AbortSignal.timeout(PATIENCE_MS) }
  return new Promise((resolve, reject) => {
    const sent = request(`http://127.0.0.1/work?id=${id}`, options, response => {
      const check = (body: string) =>
        response.statusCode === 200 && body === String(id)
          ? undefined
          : `${response.statusCode} ${/WTR_\w+/.exec(body)?.[0] ?? body.slice(0, 60).replaceAll('\n', ' ')}`
      text(response).then(check).then(resolve, reject)
    })
    sent.on('error', reject).end(method === 'POST' ? 'x' : undefined)
  })
}
