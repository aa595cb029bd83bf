import { unlessLate } from '../unless-late.ts'

/**
 * How long a shutdown waits for an unfinished startup, which would hang forever without a quorum. It stays below the 30
 * s after which Kubernetes kills a stopping pod.
 */
const FINISH_MS_MAX = 25_000

/** Waits for startup to finish after a stop signal, because only a started host can stop its instances gracefully. */
export async function finishStart<Started>(starting: Promise<Started>): Promise<Started> {
  return await unlessLate(starting, FINISH_MS_MAX, () => {
    throw new Error('Waiter was stopped before it was ready. Instances keep running, and the next start adopts them.')
  })
}
