/**
 * Wraps an asynchronous test for a runtime feature, and caches its first result. If the test rejects (it timed out, or
 * had no file descriptor), the call returns undefined and the next call runs the test again.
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
