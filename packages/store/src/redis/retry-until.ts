import { setTimeout as pause } from 'node:timers/promises'
import { RedisFailure } from './redis-failure.ts'

/** The delay between attempts. It is short, because an attempt without a connection fails at no cost. */
const RETRY_MS = 50

/**
 * Repeats an attempt until it succeeds. No attempt begins after the deadline, but one that was sent may still take effect.
 *
 * @param deadlineMs on the clock of `performance.now()`
 * @throws {RedisFailure} the last failure, if the deadline passes, the signal aborts, or an operator must act
 */
export async function retryUntil<T>(deadlineMs: number, signal: AbortSignal, attempt: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await answerBy(deadlineMs, attempt())
    } catch (error) {
      if (!(error instanceof RedisFailure) || error.needsOperator) throw error
      await pause(RETRY_MS)
      if (signal.aborted || performance.now() >= deadlineMs) throw error
    }
  }
}

async function answerBy<T>(deadlineMs: number, answer: Promise<T>): Promise<T> {
  const late = Promise.withResolvers<never>()
  const leftMs = Math.max(1, deadlineMs - performance.now())
  const timer = setTimeout(() => late.reject(new RedisFailure('it does not answer')), leftMs)
  try {
    return await Promise.race([answer, late.promise])
  } finally {
    clearTimeout(timer)
  }
}
