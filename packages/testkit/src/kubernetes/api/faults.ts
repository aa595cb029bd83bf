import type { ServerResponse } from 'node:http'
import { StatusError } from '../status-error.ts'
import { drawFaults, type Fault, type SeededFaultOptions } from './seeded-faults.ts'
import type { Watches } from './watches.ts'

/** The fields of a request that fault injection and the request log use. */
export interface ApiRequest {
  readonly method: string
  /** The request's path and query. */
  readonly url: string
  readonly isWatch: boolean
}

export interface RefusalOptions {
  /** The number of requests to refuse. By default, all are refused until `accept()` is called. */
  readonly count?: number
  readonly retryAfterSecs?: number
  /** Selects the requests to refuse. The default is all of them. */
  readonly where?: (request: ApiRequest) => boolean
}

/** The HTTP status to fail with, or `lost-response` for a request that takes effect but gets no response. */
export type Outcome = number | 'lost-response'

interface Refusal extends RefusalOptions {
  readonly outcome: Outcome
  left: number
}

/** Injects failures into valid API requests. */
export class Faults {
  /** How many times each kind of randomly injected fault has occurred. */
  readonly counts: Map<Fault, number> = new Map()
  readonly #watches: Watches
  #refusals: Refusal[] = []
  #seeded: Iterator<Fault | undefined, never> | undefined

  constructor(watches: Watches) {
    this.#watches = watches
  }

  refuse(outcome: Outcome, options: RefusalOptions = {}): void {
    this.#refusals.push({ ...options, outcome, left: options.count ?? Number.POSITIVE_INFINITY })
  }

  inject(options: SeededFaultOptions): void {
    this.#seeded = drawFaults(options)
  }

  accept(): void {
    this.#refusals = []
    this.#seeded = undefined
  }

  /** Applies a pending fault to the request. Returns true if it has sent the response. */
  answer(request: ApiRequest, response: ServerResponse): boolean {
    const refusal = this.#refusals.find(({ where }) => where?.(request) ?? true) ?? this.#draw()
    if (refusal === undefined) return false
    refusal.left -= 1
    if (refusal.left <= 0) this.#refusals = this.#refusals.filter(one => one !== refusal)
    if (refusal.outcome !== 'lost-response') {
      sendRefusal(response, refusal.outcome, refusal.retryAfterSecs)
      return true
    }
    response.end = () => response.destroy()
    return false
  }

  #draw(): Refusal | undefined {
    const fault = this.#seeded?.next().value
    if (fault === undefined) return undefined
    this.counts.set(fault, (this.counts.get(fault) ?? 0) + 1)
    if (fault === 'watches-end') this.#watches.endAll()
    else if (fault === 'watches-stall') this.#watches.stallAll()
    else if (fault === 'watches-expire') this.#watches.expireAll()
    else return { outcome: fault === 'lost-response' ? fault : Number(fault), left: 1, retryAfterSecs: 0 }
    return undefined
  }
}

function sendRefusal(response: ServerResponse, status: number, retryAfterSecs: number | undefined): void {
  if (status === 429) {
    // API Priority and Fairness rejects requests in plain text, not with a `Status` object.
    const head = { 'content-type': 'text/plain; charset=utf-8', 'retry-after': String(retryAfterSecs ?? 1) }
    response.writeHead(429, head).end('Too many requests, please try again later.\n')
    return
  }
  const message = MESSAGES[status] ?? 'an error on the server has prevented the request from succeeding'
  const error = new StatusError(status, status === 503 ? 'ServiceUnavailable' : 'InternalError', message)
  if (retryAfterSecs !== undefined) response.setHeader('retry-after', retryAfterSecs)
  response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(error.status))
}

const MESSAGES: Readonly<Record<number, string>> = {
  500: 'Internal error occurred: etcdserver: request timed out',
  503: 'the server is currently unable to handle the request',
}
