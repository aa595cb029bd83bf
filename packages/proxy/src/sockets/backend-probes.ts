// TCP keep-alive on connections to backends. If a firewall has reset only the backend's side of a connection, nothing
// else tells a request that its response will never come, and the request keeps its slot.
import type { Socket } from 'node:net'
import { type TimerWheel, WheelTimer } from '../time/timer-wheel.ts'

/** The silence before the first probe, the interval between unanswered probes, and their number. */
type Pace = readonly [idleMs: number, intervalMs: number, count: number]

/** At either pace, a connection counts as broken after 55 s without an answer. */
const RARELY: Pace = [15_000, 5_000, 8]
const EACH_SECOND: Pace = [1_000, 1_000, 54]

/** Keep-alive costs four system calls for each connection, and the loopback interface loses nothing. */
export const needsProbes = (host: string): boolean => host !== '127.0.0.1'

/** Probes a silent connection each second. That suits HTTP/2, which has few connections for many requests. */
export function probeEachSecond(socket: Socket): void {
  socket.once('connect', () => socket.setKeepAlive(true, ...EACH_SECOND))
}

/**
 * Probes a silent connection each second while a request waits for its response, and rarely otherwise, because idle
 * connections and tunnels can be very many. A response that comes within a second costs no system call.
 */
export class ResponseProbes {
  readonly #socket: Socket
  readonly #isWaiting: () => boolean
  readonly #timer: WheelTimer
  #pace = RARELY

  constructor(socket: Socket, wheel: TimerWheel, isWaiting: () => boolean) {
    this.#socket = socket
    this.#isWaiting = isWaiting
    this.#timer = new WheelTimer(wheel, () => this.#choosePace())
    socket.once('connect', () => socket.setKeepAlive(true, ...RARELY))
  }

  /** Notes that a request has begun. */
  expectResponse(): void {
    this.#timer.arm(EACH_SECOND[0])
  }

  stop(): void {
    this.#timer.release()
  }

  #choosePace(): void {
    const pace = this.#isWaiting() ? EACH_SECOND : RARELY
    if (pace !== this.#pace) this.#socket.setKeepAlive(true, ...pace)
    this.#pace = pace
    if (pace === EACH_SECOND) this.expectResponse()
  }
}
