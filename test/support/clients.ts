import { setTimeout as delay } from 'node:timers/promises'
import type { TestResponse } from '@waiter/testkit'

/** Leaves the processor to the programs under test. */
const PAUSE_MS = 100

/**
 * Each client sends one request after the other while `work` runs, and one more afterwards.
 *
 * @returns how often each status or error occurred
 */
export async function countAnswersDuring(
  clients: readonly (() => Promise<Pick<TestResponse, 'status'>>)[],
  work: () => Promise<unknown>,
): Promise<Record<string, number>> {
  const counts: Record<string, number> = {}
  let isDone = false
  const running = clients.map(async send => {
    for (let isLast = false; !isLast; await delay(PAUSE_MS)) {
      isLast = isDone
      const outcome = await send().then(({ status }) => status, String)
      counts[outcome] = (counts[outcome] ?? 0) + 1
    }
  })
  try {
    await work()
  } finally {
    isDone = true
    await Promise.all(running)
  }
  return counts
}
