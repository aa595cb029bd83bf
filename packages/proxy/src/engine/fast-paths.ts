import { type BackoffLimits, computeRetryMs } from '@waiter/base'
import { supportsStaticReads } from '../sockets/static-reads.ts'
import { WheelTimer } from '../time/timer-wheel.ts'
import type { EngineContext } from './engine-context.ts'

/**
 * The delay before the self-test of shared-buffer reads is repeated after a timeout. The delay doubles each time, so
 * that the retries cover up to 43 minutes.
 */
const RETRY: BackoffLimits = { firstMs: 5_000, maxMs: 1_280_000 }
const RETRIES_MAX = 9

type Context = Pick<EngineContext, 'wheel' | 'log' | 'hasStaticReads'>

/**
 * Switches on reads into a shared buffer if this Node supports them. The probe may time out on a loaded machine. The
 * server then starts without the feature and probes again later; new connections use the result.
 */
export class FastPaths {
  readonly #context: Context
  readonly #probe: typeof supportsStaticReads
  readonly #timer: WheelTimer
  #retries = 0

  constructor(context: Context, probe: typeof supportsStaticReads = supportsStaticReads) {
    this.#context = context
    this.#probe = probe
    this.#timer = new WheelTimer(context.wheel, () => void this.detect())
  }

  async detect(): Promise<void> {
    const context = this.#context
    const reads = await this.#probe()
    context.hasStaticReads = reads ?? false
    if (reads !== undefined) {
      if (!reads) context.log.warn({}, 'this Node does not support reads into a shared buffer; using data events')
    } else if (this.#retries < RETRIES_MAX) {
      const retryMs = computeRetryMs(RETRY, this.#retries++, Math.random)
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
