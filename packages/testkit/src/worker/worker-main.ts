// The thread of `openInWorker`. An error ends it, and Node passes the error to the test.
import { parentPort, workerData } from 'node:worker_threads'

const functions = await import(workerData)
parentPort?.on('message', async ({ name, args }) => parentPort?.postMessage(await functions[name](...args)))
