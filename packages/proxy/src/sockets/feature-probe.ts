/**
 * Wraps a probe and caches its first result. If the probe rejects (timeout, or no file descriptor), the call returns
 * undefined and the next call probes again.
 */
export function cacheAnswer<Answer>(probe: () => Promise<Answer>): () => Promise<Answer | undefined> {
  let result: Promise<Answer | undefined> | undefined
  return () => {
    result ??= probe().catch(() => {
      result = undefined
      return undefined
    })
    return result
  }
}
