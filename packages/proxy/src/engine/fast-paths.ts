import { findDirectWrites } from '../sockets/direct-writes.ts'
import { supportsStaticReads } from '../sockets/static-reads.ts'
import { WheelTimer } from '../time/timer-wheel.ts'
import type { EngineContext } from './engine-context.ts'

/** The delay before the first retry. It doubles, so that the retries cover about 40 minutes. */
const RETRY_FIRST_MS = 5_000
const RETRIES_MAX = 9

interface Probes {
  readonly supportsStaticReads: typeof supportsStaticReads
  readonly findDirectWrites: typeof findDirectWrites
}

type Context = Pick<EngineContext, 'wheel' | 'log' | 'hasStaticReads' | 'directWrites'>

/**
 * Switches on the undocumented socket features that this Node supports. A probe may time out on a loaded machine. The
 * server then starts without the feature and probes again later; new connections use the result.
 */
export class FastPaths {
  readonly #context: Context
  readonly #probes: Probes
  readonly #timer: WheelTimer
  #retries = 0

  constructor(context: Context, probes: Probes = { supportsStaticReads, findDirectWrites }) {
    this.#context = context
    this.#probes = probes
    this.#timer = new WheelTimer(context.wheel, () => void this.detect())
  }

  async detect(): Promise<void> {
    const context = this.#context
    const [reads, writes] = await Promise.all([this.#probes.supportsStaticReads(), this.#probes.findDirectWrites()])
    context.hasStaticReads = reads ?? false
    context.directWrites = writes ?? null
    if (reads !== undefined && writes !== undefined) {
      if (!reads) context.log.warn({}, 'this Node does not support reads into a shared buffer; using data events')
      if (writes === null) context.log.warn({}, 'this Node does not support direct writes; using socket.write')
    } else if (this.#retries < RETRIES_MAX) {
      const retryMs = RETRY_FIRST_MS * 2 ** this.#retries++
      context.log.info({ retryMs }, 'the start-up self-test of socket optimizations timed out; retrying')
      this.#timer.arm(retryMs)
    } else {
      context.log.warn(
        {},
        'the start-up self-test of socket optimizations keeps timing out; check connections to 127.0.0.1',
      )
    }
  }
}
