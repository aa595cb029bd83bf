import { once } from 'node:events'
import { Worker } from 'node:worker_threads'

/**
 * Returns a function that calls an export of a module in a worker thread. tap tracks every promise of its own thread,
 * which doubles the CPU time of an asynchronous simulation.
 *
 * Arguments and results are copied. Calls run one after the other, and share one thread until one of them fails.
 */
export function openInWorker(module: URL): <Result>(name: string, ...args: unknown[]) => Promise<Result> {
  let worker: Worker | undefined
  let previous: Promise<unknown> = Promise.resolve()

  async function call<Result>(name: string, args: unknown[]): Promise<Result> {
    worker ??= new Worker(new URL('worker-main.ts', import.meta.url), { workerData: module.href })
    worker.ref()
    worker.postMessage({ name, args })
    try {
      // An error in the thread ends it, and rejects this wait.
      const [result] = await once(worker, 'message')
      worker.unref()
      return result
    } catch (error) {
      worker = undefined
      throw error
    }
  }

  return <Result>(name: string, ...args: unknown[]) => {
    const result = previous.then(() => call<Result>(name, args))
    previous = result.catch(() => undefined)
    return result
  }
}
