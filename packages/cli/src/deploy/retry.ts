import { setTimeout as wait } from 'node:timers/promises'
import { type BackoffLimits, computeRetryMs } from '@waiter/base'
import { mayPass } from '../status/status-api.ts'

const ATTEMPTS_MAX = 5
const PAUSES: BackoffLimits = { firstMs: 500, maxMs: 4_000 }

/** Repeats an idempotent step after a transient error, such as a change of leader or a restart of the router. */
export async function withRetries<Result>(
  tell: (text: string) => void,
  step: () => Promise<Result>,
  isTransient: (error: unknown) => boolean = mayPass,
  attemptsMax: number = ATTEMPTS_MAX,
): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await step()
    } catch (error) {
      if (attempt === attemptsMax || !isTransient(error)) throw error
      tell(`Trying again: ${(error as Error).message}`)
      await wait(computeRetryMs(PAUSES, attempt - 1, Math.random))
    }
  }
}
