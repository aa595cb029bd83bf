import { useLayoutEffect } from 'preact/hooks'

/** The retry delay. Each viewer adds jitter of up to the same amount, so that they do not all reconnect at once. */
const RETRY_MS = 1_500

/** An error response from Waiter. */
export class Refusal extends Error {
  readonly status: number

  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

/** @throws Refusal unless the status is a success */
export async function callApi(path: string, init: RequestInit = {}): Promise<Response> {
  const response = await fetch(path, {
    ...init,
    cache: 'no-store',
    headers: { accept: 'application/json', ...init.headers },
  })
  if (response.ok) return response
  const body = await response.json().catch(() => undefined)
  throw new Refusal(
    response.status,
    body?.['waiter-error']?.message ?? `The response has the status ${response.status}.`,
  )
}

export function describeFailure(error: unknown): string {
  return error instanceof Refusal ? error.message : 'The router does not answer.'
}

export interface Loop {
  step(signal: AbortSignal): Promise<void>
  onFailure(error: unknown): void
}

/**
 * Repeats a request while the tab is visible, until `key` changes or the user is denied access. Hidden tabs must pause,
 * because a browser allows only six connections to a router across all its tabs.
 */
export function useLoop(key: string, open: () => Loop): void {
  useLayoutEffect(() => {
    const loop = open()
    let running = new AbortController()
    const restart = (): void => {
      running.abort()
      running = new AbortController()
      if (!document.hidden) void repeat(loop, running.signal)
    }
    restart()
    document.addEventListener('visibilitychange', restart)
    return () => {
      document.removeEventListener('visibilitychange', restart)
      running.abort()
    }
  }, [key])
}

export function pause(ms: number): Promise<void> {
  return new Promise(resolve => setTimeout(resolve, ms))
}

async function repeat(loop: Loop, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    try {
      await loop.step(signal)
    } catch (error) {
      if (signal.aborted) return
      loop.onFailure(error)
      if (error instanceof Refusal && (error.status === 401 || error.status === 403)) return
      await pause(RETRY_MS * (1 + Math.random()))
    }
  }
}
