import type { Exchange, ForwardTarget, OwnResponse, RequestHead, StreamWriter } from '@waiter/proxy'
import type { AccessLog } from './access-log.ts'
import type { LoggedIdentity, MeantService, RequestType } from './entries.ts'

/** Wraps an exchange to which Waiter itself responds, and writes exactly one log line for it, however it ends. */
export class LoggedExchange implements Exchange {
  readonly #inner: Exchange
  readonly #log: AccessLog
  readonly #about: { readonly cid: string; readonly type: RequestType }
  #isLogged = false
  /** The class of the error that is about to be sent. */
  errorClass: string | undefined
  /** The sender, once authenticated. */
  identity: LoggedIdentity | undefined
  /** The service that the request was for, if any. */
  meant: MeantService | undefined
  onClientGone: (() => void) | null = null

  constructor(inner: Exchange, log: AccessLog, about: { readonly cid: string; readonly type: RequestType }) {
    this.#inner = inner
    this.#log = log
    this.#about = about
    // V8 would allocate an arrow function here in the old generation, where it would keep the finished request in memory.
    inner.onClientGone = this.#onInnerGone.bind(this)
  }

  #onInnerGone(): void {
    this.#record(undefined)
    this.onClientGone?.()
  }

  get head(): RequestHead {
    return this.#inner.head
  }

  get remoteAddress(): string {
    return this.#inner.remoteAddress
  }

  get ends(): Exchange['ends'] {
    return this.#inner.ends
  }

  get proof(): object | undefined {
    return this.#inner.proof
  }

  get localPort(): number {
    return this.#inner.localPort
  }

  get isSecure(): boolean {
    return this.#inner.isSecure
  }

  get hasWithheldFields(): boolean {
    return this.#inner.hasWithheldFields
  }

  get arrivedAtMs(): number {
    return this.#inner.arrivedAtMs
  }

  get isFinished(): boolean {
    return this.#inner.isFinished
  }

  /** Suppresses this log line, because the request will be proxied and is logged by that code path. */
  release(): void {
    this.#isLogged = true
    this.#inner.onClientGone = null
  }

  forward(target: ForwardTarget): void {
    this.#inner.forward(target)
  }

  /** Logs the end of a forwarded request. The status is undefined if no response came. */
  onForwarded(status: number | undefined): void {
    this.#record(status)
  }

  respond(response: OwnResponse): void {
    // Write the log line before responding, because afterwards the connection may overwrite this request's head with
    // that of the next request.
    if (!this.isFinished) this.#record(response.status, grpcStatusOf(response))
    this.#inner.respond(response)
  }

  respondStream(response: Omit<OwnResponse, 'body'>): StreamWriter {
    if (!this.isFinished) this.#record(response.status)
    return this.#inner.respondStream(response)
  }

  readBody(limitBytes: number): Promise<Uint8Array> {
    return this.#inner.readBody(limitBytes)
  }

  readBodyInPieces(limitBytes: number, take: (piece: Uint8Array) => Promise<void>): Promise<void> {
    return this.#inner.readBodyInPieces(limitBytes, take)
  }

  requestTrailers(): readonly { readonly name: string; readonly value: string }[] {
    return this.#inner.requestTrailers?.() ?? []
  }

  peekBody(callback: (octet: number | undefined) => void): void {
    this.#inner.peekBody(callback)
  }

  abort(): void {
    this.#record(undefined)
    this.#inner.abort()
  }

  closeTunnel(): void {
    this.#inner.closeTunnel()
  }

  #record(status: number | undefined, grpcStatus?: string): void {
    if (this.#isLogged) return
    this.#isLogged = true
    const { errorClass, identity, meant } = this
    this.#log.own(this.#inner, { ...this.#about, status, errorClass, grpcStatus, identity, meant })
  }
}

function grpcStatusOf({ headers }: OwnResponse): string | undefined {
  return headers.find(([name]) => name === 'grpc-status')?.[1]
}
