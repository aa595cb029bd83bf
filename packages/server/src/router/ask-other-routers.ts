import { sendRequest } from '@waiter/base/http'

/** Each connection to a Service reaches a random router, which may be this one. */
const CONNECTIONS = 8
const TIMEOUT_MS = 2_000

/** Returns a test of whether a router behind a Kubernetes Service passes `/ready`. Concurrent callers share one test. */
export function createOthersTest(hostname: string, port: number): () => Promise<boolean> {
  const ask = async (): Promise<boolean> => {
    const signal = AbortSignal.timeout(TIMEOUT_MS)
    const headers = { host: 'localhost' }
    const response = await sendRequest({
      isSecure: false,
      hostname,
      port,
      path: '/ready',
      headers,
      agent: false,
      signal,
    })
    response.destroy()
    return response.statusCode === 200
  }
  let running: Promise<boolean> | undefined
  return () => {
    running ??= Promise.all(Array.from({ length: CONNECTIONS }, () => ask().catch(() => false))).then(answers => {
      running = undefined
      return answers.includes(true)
    })
    return running
  }
}
