import { setTimeout as pause } from 'node:timers/promises'

/** Runs a step for each worker again and again, with a pause in between. The result ends that, and waits for the last steps. */
export function repeat<Worker>(
  workers: readonly Worker[],
  pauseMs: number,
  step: (worker: Worker) => Promise<void>,
): () => Promise<void> {
  let isOver = false
  const loops = workers.map(async worker => {
    while (!isOver) {
      await step(worker)
      await pause(pauseMs)
    }
  })
  return async () => {
    isOver = true
    await Promise.all(loops)
  }
}
