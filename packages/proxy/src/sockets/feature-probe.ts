/**
 * Runs a probe until it has given an answer, and caches that answer. A probe that rejects, because it timed out or had
 * no file descriptor, has not answered: the call returns undefined, and the next call probes again.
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
