import type { ForwardTarget, OwnResponse, RequestHead } from '@waiter/proxy'
import type { SimProcess } from '../sim-time.ts'
import { MONITOR_PATH } from './mix.ts'
import type { Sickness, SimInstance } from './sim-instance.ts'
import type { TokenWorld } from './token-world.ts'

/** A client's request. Without `token`, it goes to Waiter's API. */
export interface ClientRequest {
  readonly method: string
  readonly path: string
  readonly query?: string
  readonly token?: string
  /** The value of the header `x-session`. */
  readonly session?: string | undefined
  readonly body?: unknown
  /** How long an instance works on it. */
  readonly tookMs?: number
  /** How long the instance goes on working after its response. */
  readonly jobMs?: number | undefined
  /** Set if the request goes wrong on every instance. */
  readonly sickness?: Sickness | undefined
}

/** The end of a request. The status is 0 if its router has crashed. */
export interface Answer {
  readonly status: number
  /** The instance that answered. Absent if Waiter answered itself. */
  readonly instance?: SimInstance
  /** The message of Waiter's own error response. */
  readonly text?: string
}

/** A request as the proxy engine hands it to a router. Forwarding reaches a simulated instance. */
export class SimExchange {
  readonly head: RequestHead
  readonly remoteAddress = '127.0.0.1'
  readonly localPort = 9091
  readonly isSecure = false
  readonly hasWithheldFields = false
  arrivedAtMs = 0
  isFinished = false
  onClientGone: (() => void) | null = null
  readonly #world: TokenWorld
  readonly #process: SimProcess
  readonly #request: ClientRequest
  readonly #onAnswer: (answer: Answer) => void

  constructor(world: TokenWorld, process: SimProcess, request: ClientRequest, onAnswer: (answer: Answer) => void) {
    this.#world = world
    this.#process = process
    this.#request = request
    this.#onAnswer = onAnswer
    this.head = headOf(request)
  }

  async readBody(): Promise<Uint8Array> {
    return Buffer.from(JSON.stringify(this.#request.body))
  }

  respond({ status, body = '' }: OwnResponse): void {
    const text = status < 400 ? '' : JSON.parse(Buffer.from(body).toString())['waiter-error']?.message
    this.finish({ status, text })
  }

  finish(answer: Answer): void {
    if (this.isFinished) this.#world.checks.fail('answered once', 'a request was answered twice')
    this.isFinished = true
    this.#onAnswer(answer)
  }

  forward(target: ForwardTarget): void {
    const { clock, host } = this.#process
    const instance = this.#world.instances.get(target.port)
    if (this.#world.isCut(host, target.host)) {
      const outcome = { kind: 'not-sent', reason: 'connect-timeout', code: 'ETIMEDOUT' } as const
      clock.schedule(target.connectTimeoutMs, () => {
        instance?.noteConnection(this.#process, 'timed out')
        target.onOutcome(outcome)
      })
      return
    }
    if (instance?.isListening !== true) {
      clock.schedule(1, () => target.onOutcome({ kind: 'not-sent', reason: 'refused', code: 'ECONNREFUSED' }))
      return
    }
    const { tookMs = 1, jobMs, session } = this.#request
    if (session !== undefined) this.#world.checks.stays.reached(session, instance)
    if (this.#request.path !== MONITOR_PATH) instance.askedAtMs = this.#world.time.nowMs
    if (jobMs !== undefined) instance.beginJob(tookMs + jobMs)
    instance.serve(
      clock,
      tookMs,
      {
        onAnswer: status => {
          instance.noteConnection(this.#process, 'answered')
          target.onResponseHead?.(status, name => (name === 'content-length' ? '0' : undefined), 1)
          this.finish({ status, instance })
          target.onOutcome({ kind: 'completed', status, requestBytes: 0, responseBytes: 0 })
        },
        onReset: () => {
          const retryable = target.isRepeated !== true
          clock.soon(() =>
            target.onOutcome({ kind: 'failed-before-response', reason: 'reset', detail: 'reset', retryable }),
          )
        },
      },
      this.#request.sickness,
    )
  }
}

function headOf({ method, path, query, token, session, body }: ClientRequest): RequestHead {
  const fields = new Map([
    ['host', 'localhost'],
    ['accept', 'application/json'],
  ])
  if (token !== undefined) fields.set('x-waiter-token', token)
  if (session !== undefined) fields.set('x-session', session)
  if (body !== undefined) fields.set('content-type', 'application/json')
  return {
    method,
    path,
    target: query === undefined ? path : `${path}?${query}`,
    query: query ?? null,
    httpVersion: '1.1',
    host: 'localhost',
    authority: 'localhost',
    bodyKind: body === undefined ? 'none' : 'chunked',
    contentLength: 0,
    isUpgrade: false,
    expectsContinue: false,
    fieldCount: fields.size,
    get: name => fields.get(name),
    has: name => fields.has(name),
    forEach: (callback, prefix = '') => {
      for (const [name, value] of fields) if (name.startsWith(prefix)) callback(name, value)
    },
  }
}
