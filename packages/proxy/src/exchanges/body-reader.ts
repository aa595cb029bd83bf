import { WaiterError } from '@waiter/base'
import type { BodySink } from '../client/body-sink.ts'

/** Consumes one piece of a body. The next piece is not delivered until the promise resolves. */
export type TakePiece = (piece: Uint8Array) => Promise<void>

/** Controls the flow of the body on the client's side. */
export interface BodyFlow {
  holdBody(): void
  releaseBody(): void
}

/** Buffers a request body that the proxy handles itself, or passes it on in pieces. */
export class BodyReader implements BodySink {
  readonly wantsPayload = true
  /** Resolves with the whole body, or with an empty one if the pieces were passed on. */
  readonly promise: Promise<Uint8Array>
  readonly #limitBytes: number
  readonly #resolve: (body: Uint8Array) => void
  readonly #reject: (error: unknown) => void
  readonly #onOver: (isUnusable: boolean, status: number, message: string) => void
  readonly #pieces: Buffer[] = []
  readonly #handOn: { readonly take: TakePiece; readonly flow: BodyFlow } | undefined
  #length = 0
  #isOver = false
  #isTaking = false
  #isWhole = false

  /**
   * @param onOver called when reading ends; `isUnusable` is true if the engine must reject the request and close
   * @param handOn if set, receives the body piece by piece, and the promise resolves with an empty body
   */
  constructor(
    limitBytes: number,
    onOver: (isUnusable: boolean, status: number, message: string) => void,
    handOn?: { readonly take: TakePiece; readonly flow: BodyFlow },
  ) {
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>()
    this.#handOn = handOn
    this.promise = promise
    this.#resolve = resolve
    this.#reject = reject
    this.#limitBytes = limitBytes
    this.#onOver = onOver
  }

  onRequestBody(bytes: Buffer, start: number, end: number): void {
    if (this.#isOver) return
    this.#length += end - start
    if (this.#length > this.#limitBytes) {
      this.failTooLarge()
      return
    }
    this.#pieces.push(Buffer.from(bytes.subarray(start, end)))
    if (this.#handOn !== undefined && !this.#isTaking) void this.#handOnPieces(this.#handOn)
  }

  onRequestEnd(): void {
    this.#isWhole = true
    if (this.#isOver || this.#isTaking) return
    this.#isOver = true
    this.#onOver(false, 0, '')
    this.#resolve(Buffer.concat(this.#pieces))
  }

  /** Passes on the buffered pieces. The client is paused meanwhile, so at most one socket read is buffered. */
  async #handOnPieces({ take, flow }: { readonly take: TakePiece; readonly flow: BodyFlow }): Promise<void> {
    this.#isTaking = true
    flow.holdBody()
    try {
      for (let piece = this.#pieces.shift(); piece !== undefined; piece = this.#pieces.shift()) await take(piece)
    } catch (error) {
      this.#end(error, { isUnusable: false, status: 0, message: '' })
    }
    this.#isTaking = false
    if (this.#isOver) return
    if (this.#isWhole) this.onRequestEnd()
    else flow.releaseBody()
  }

  onRequestMalformed(detail: string): void {
    this.#fail('WTR_BODY_MALFORMED', 400, `the request body is malformed: ${detail}`, true)
  }

  onRequestStalled(): void {
    this.#fail('WTR_BODY_TIMEOUT', 408, 'the request body took too long', false)
  }

  failTooLarge(): void {
    this.#fail('WTR_BODY_TOO_LARGE', 413, `the request body is larger than ${this.#limitBytes} bytes`, false)
  }

  failClientGone(): void {
    this.#fail('WTR_CLIENT_GONE', 400, 'the client left before its request was complete', false)
  }

  #fail(code: string, status: number, message: string, isUnusable: boolean): void {
    this.#end(new WaiterError(message, { code, status }), { isUnusable, status, message })
  }

  #end(
    error: unknown,
    over: { readonly isUnusable: boolean; readonly status: number; readonly message: string },
  ): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#pieces.length = 0
    this.#onOver(over.isUnusable, over.status, over.message)
    this.#reject(error)
  }
}
