/**
 * Waits at most `timeoutMs` for work that may never finish. A rejection also ends the wait; the work's owner handles
 * it.
 */
export async function atMost(work: Promise<unknown>, timeoutMs: number): Promise<void> {
  const { promise: passed, resolve } = Promise.withResolvers<void>()
  // The timeout keeps a hung disk from blocking the process's exit.
  const timer = setTimeout(resolve, timeoutMs)
  const done = work.then(
    () => undefined,
    () => undefined,
  )
  await Promise.race([done, passed])
  clearTimeout(timer)
}
