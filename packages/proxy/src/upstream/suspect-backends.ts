import { connect, type Socket } from 'node:net'
import type { EngineContext } from '../engine/engine-context.ts'
import { WheelTimer } from '../time/timer-wheel.ts'

/** The timeout of the first probe. It is short, because requests to an unresponsive backend hang until it expires. */
const FIRST_TIMEOUT_MS = 2_000
/** The timeout of later probes. It is longer, because a backend that has responded once may just be busy. */
const LATER_TIMEOUT_MS = 10_000
const INTERVAL_MS = 5_000

type Context = Pick<EngineContext, 'wheel' | 'log' | 'pool' | 'securePool' | 'http2Pool'>

/**
 * Aborts the connections to backends that may be unreachable, unless the backend answers a probe.
 *
 * A probe connects and closes its side without sending data. A running server of any protocol then closes its side too.
 * A successful connection would prove too little, because the kernel also accepts connections for a frozen process.
 */
export class SuspectBackends {
  readonly #context: Context
  /** The backends being probed, by address. An entry is removed when its last connection closes. */
  readonly #suspects = new Map<string, Suspect>()

  constructor(context: Context) {
    this.#context = context
  }

  /** Retires the present connections to a backend, and probes it until they have closed. */
  watch(host: string, port: number): void {
    const address = `${host} ${port}`
    const suspect =
      this.#suspects.get(address) ?? new Suspect(this.#context, host, port, () => this.#suspects.delete(address))
    this.#suspects.set(address, suspect)
    suspect.begin()
  }

  stop(): void {
    for (const suspect of [...this.#suspects.values()]) suspect.end()
  }
}

/** The probes of one backend. */
class Suspect {
  readonly #context: Context
  readonly #host: string
  readonly #port: number
  readonly #onEnd: () => void
  /** The timeout of the running probe, or the delay before the next probe. */
  readonly #timer: WheelTimer
  /**
   * The connections to abort if a probe fails. Newer connections are excluded, because they show that the backend is
   * back in use.
   */
  readonly #watched = new WeakSet<object>()
  #probe: Socket | null = null
  #hasAnswered = false

  constructor(context: Context, host: string, port: number, onEnd: () => void) {
    this.#context = context
    this.#host = host
    this.#port = port
    this.#onEnd = onEnd
    this.#timer = new WheelTimer(context.wheel, () => (this.#probe === null ? this.#sendProbe() : this.#breakOff()))
  }

  begin(): void {
    for (const pool of this.#pools()) pool.suspectTarget(this.#host, this.#port)
    for (const connection of this.#connections()) this.#watched.add(connection)
    this.#hasAnswered = false
    if (this.#probe === null) this.#sendProbe()
  }

  end(): void {
    this.#dropProbe()
    this.#timer.release()
    this.#onEnd()
  }

  #sendProbe(): void {
    if (!this.#connections().some(connection => this.#watched.has(connection))) {
      this.end()
      return
    }
    let isConnected = false
    const probe = connect({ host: this.#host, port: this.#port }, () => {
      isConnected = true
      probe.end()
    })
    // Ignore errors, because the close event follows each of them and handles the failure.
    probe.on('error', () => undefined)
    probe.on('close', () => {
      if (this.#probe !== probe) return
      if (isConnected) this.#onAnswer()
      else this.#breakOff()
    })
    this.#probe = probe.resume()
    this.#timer.arm(this.#hasAnswered ? LATER_TIMEOUT_MS : FIRST_TIMEOUT_MS)
  }

  #onAnswer(): void {
    this.#dropProbe()
    this.#hasAnswered = true
    this.#timer.arm(INTERVAL_MS)
  }

  #breakOff(): void {
    this.end()
    this.#context.log.debug(
      { host: this.#host, port: this.#port },
      'a backend failed a connection probe; aborting its requests',
    )
    for (const connection of this.#connections()) if (this.#watched.has(connection)) connection.breakOff()
  }

  #dropProbe(): void {
    this.#probe?.destroy()
    this.#probe = null
  }

  #pools() {
    const { pool, securePool, http2Pool } = this.#context
    return [pool, securePool, http2Pool]
  }

  #connections(): readonly { breakOff(): void }[] {
    return this.#pools().flatMap((pool): readonly { breakOff(): void }[] => pool.connectionsTo(this.#host, this.#port))
  }
}
