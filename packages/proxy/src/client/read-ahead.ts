import { WEIGHTS } from '../engine/chores.ts'
import type { EngineContext } from '../engine/engine-context.ts'
import type { BudgetWaiter } from '../engine/waiting-budget.ts'
import { Framing } from '../h1/body-decoder.ts'
import type { ClientSocket } from '../sockets/client-socket.ts'
import type { InputBuffer } from '../sockets/input-buffer.ts'
import { WheelTimer } from '../time/timer-wheel.ts'
import type { RequestBody } from './request-body.ts'

type Flow = Pick<ClientSocket, 'pause' | 'resume'>

/**
 * Reads the body of a waiting HTTP/1.1 request beyond the connection's usual limit. A client's FIN comes behind its
 * body, so the engine notices that the client has left only if it reads the whole body.
 *
 * The memory comes from the server's `WaitingBudget`. It is reserved for the whole body at once, because a part of a
 * body reveals nothing. Only a chunked body, whose length is unknown, gets its memory in steps.
 */
export class ReadAhead implements BudgetWaiter {
  readonly #context: EngineContext
  readonly #body: RequestBody
  readonly #input: InputBuffer
  readonly #socket: Flow
  /** Delays the start by a tick, so that a body is not copied while its request only waits for a connection. */
  readonly #delay: WheelTimer
  #state: 'delayed' | 'begun' | 'released' = 'delayed'
  #reservedBytes = 0
  /** The memory of the input buffer that the reservation pays for. */
  #memory: Buffer | null = null

  constructor(context: EngineContext, body: RequestBody, input: InputBuffer, socket: Flow) {
    this.#context = context
    this.#body = body
    this.#input = input
    this.#socket = socket
    this.#delay = new WheelTimer(context.wheel, () => this.#awaitTurn())
    this.#delay.arm(0)
  }

  /** All the bodies that have arrived within a tick are due at once. */
  #awaitTurn(): void {
    const { chores, limits } = this.#context
    const { framing, remaining } = this.#body.decoder
    const bytes = Math.min(framing === Framing.LENGTH ? remaining : this.#input.length, limits.waitingBodyBytesMax)
    chores.add(bytes * WEIGHTS.bodyByte, () => {
      if (this.#state === 'released') return
      this.#state = 'begun'
      this.updateFlow()
    })
  }

  /** Whether the request has stopped waiting, and the input buffer has given up the reserved memory. */
  get isDone(): boolean {
    return !this.#body.isWaiting && this.#input.bytes !== this.#memory
  }

  /** Pauses or resumes the socket, after the input has grown or shrunk. */
  updateFlow(): void {
    if (!this.retry()) this.#context.waitingBudget.wait(this)
  }

  retry(): boolean {
    const wantedBytes = this.#findWantedBytes()
    const isGranted = wantedBytes === 0 || this.#reserve(wantedBytes)
    if (this.#isFull()) this.#socket.pause()
    else this.#socket.resume()
    return isGranted
  }

  /** Returns the memory to the budget. */
  release(): void {
    this.#state = 'released'
    this.#delay.release()
    this.#context.waitingBudget.stopWaiting(this)
    this.#context.waitingBudget.release(this.#reservedBytes)
  }

  #isFull(): boolean {
    const { length } = this.#input
    return this.#body.isWaiting && this.#reservedBytes > 0
      ? length > this.#reservedBytes
      : this.#body.isInputFull(length)
  }

  /** Returns how much more memory is needed to read on, or 0 if none is needed or the body is too large. */
  #findWantedBytes(): number {
    if (!this.#body.isWaiting || this.#state !== 'begun' || !this.#isFull()) return 0
    const { limits, waitingBudget } = this.#context
    const { framing, remaining } = this.#body.decoder
    const bytesMax = Math.min(limits.waitingBodyBytesMax, waitingBudget.bytesMax)
    const bytes = framing === Framing.LENGTH ? remaining : Math.min(2 * this.#input.length, bytesMax)
    return bytes > bytesMax ? 0 : Math.max(0, bytes - this.#reservedBytes)
  }

  #reserve(bytes: number): boolean {
    const { waitingBudget, readBuffer } = this.#context
    if (!waitingBudget.take(bytes)) return false
    this.#reservedBytes += bytes
    // A chunked body is paused only after the read that exceeds the reservation, so that read needs room too.
    const extraBytes = this.#body.decoder.framing === Framing.LENGTH ? 0 : readBuffer.length
    this.#input.resize(Math.max(this.#input.length, this.#reservedBytes) + extraBytes)
    this.#memory = this.#input.bytes
    return true
  }
}
