import { type TimerWheel, WheelTimer } from '../time/timer-wheel.ts'
import { CloseCode, renderCloseFrame } from './close-frame.ts'
import { FrameTracker } from './frame-tracker.ts'

/** Why the proxy closes a WebSocket that both sides would keep open. */
export type WebSocketEnd = 'drain' | 'idle' | 'age'

type Write = (bytes: Buffer, start: number, end: number) => void

const REASONS: Readonly<Record<WebSocketEnd, readonly [code: number, reason: string]>> = {
  drain: [CloseCode.GOING_AWAY, 'Going away'],
  idle: [CloseCode.INTERNAL_ERROR, 'Idle timeout'],
  age: [CloseCode.GOING_AWAY, 'Maximum age reached'],
}

/** Relays one direction of a WebSocket, and can insert a close frame between two frames. */
class Direction {
  readonly #write: Write
  readonly #tracker = new FrameTracker()
  /** A close frame to insert when the current frame ends. */
  #closeFrame: Buffer | null = null
  /** Whether our close frame has been sent. Later data is dropped. */
  #isCut = false

  constructor(write: Write) {
    this.#write = write
  }

  /** Whether a close frame has been sent, or is being sent, in this direction. */
  get hasClosed(): boolean {
    return this.#isCut || this.#tracker.hasClosed
  }

  pass(bytes: Buffer, start: number, end: number): void {
    const stop = this.#isCut ? end : this.#tracker.advance(bytes, start, end, this.#closeFrame !== null)
    if (this.#isCut) return
    if (stop > start) this.#write(bytes, start, stop)
    if (this.#closeFrame !== null) this.#cutAtBoundary()
  }

  close(frame: Buffer): void {
    if (this.hasClosed || this.#closeFrame !== null) return
    this.#closeFrame = frame
    this.#cutAtBoundary()
  }

  #cutAtBoundary(): void {
    const frame = this.#closeFrame
    if (frame === null || !this.#tracker.isAtBoundary || this.#tracker.hasClosed) return
    this.#isCut = true
    this.#write(frame, 0, frame.length)
  }
}

export interface WebSocketWatchOptions {
  readonly writeToClient: Write
  readonly writeToBackend: Write
  readonly wheel: TimerWheel
  readonly ageMsMax: number
  readonly onExpired: () => void
}

/**
 * Tracks a WebSocket in a tunnel, so that it can be closed properly. Frames pass unchanged, including their bits, codes
 * and sizes. Only a close frame is ever added, and only between two frames.
 *
 * To close the WebSocket, we send the client a close frame. Its reply is forwarded to the backend, whose close then
 * ends the tunnel. Data from the backend is dropped in the meantime. If the client does not answer in time, we send the
 * backend a close frame.
 */
export class WebSocketWatch {
  readonly #toClient: Direction
  readonly #toBackend: Direction
  readonly #ageTimer: WheelTimer
  #closing: WebSocketEnd | null = null

  constructor(options: WebSocketWatchOptions) {
    this.#toClient = new Direction(options.writeToClient)
    this.#toBackend = new Direction(options.writeToBackend)
    this.#ageTimer = new WheelTimer(options.wheel, options.onExpired)
    this.#ageTimer.arm(options.ageMsMax)
  }

  get closing(): WebSocketEnd | null {
    return this.#closing
  }

  passToClient(bytes: Buffer, start: number, end: number): void {
    this.#toClient.pass(bytes, start, end)
  }

  passToBackend(bytes: Buffer, start: number, end: number): void {
    this.#toBackend.pass(bytes, start, end)
  }

  /** Starts the closing handshake, unless the client or the backend has already started it. */
  close(end: WebSocketEnd): void {
    if (this.#closing !== null) return
    this.#closing = end
    if (this.#toBackend.hasClosed) return
    const [code, reason] = REASONS[end]
    this.#toClient.close(renderCloseFrame(code, reason, false))
  }

  /**
   * Called when the tunnel ends. If the proxy started the close, sends the backend a close frame unless the client has.
   */
  finish(): void {
    this.#ageTimer.release()
    if (this.#closing === null) return
    const [code, reason] = REASONS[this.#closing]
    this.#toBackend.close(renderCloseFrame(code, reason, true))
  }
}
