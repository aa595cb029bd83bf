// Helpers for calls whose failure is expected, as when a process has exited or a file has gone.

/** Whether an error has one of these codes of the system, such as `ENOENT`. */
export function hasErrorCode(error: unknown, ...codes: readonly string[]): boolean {
  return codes.includes((error as { readonly code?: string } | undefined)?.code ?? '')
}

/** Returns undefined if `work` throws an error with one of these codes. Any other error is passed on. */
export function tolerate<Value>(codes: readonly string[], work: () => Value): Value | undefined {
  try {
    return work()
  } catch (error) {
    if (hasErrorCode(error, ...codes)) return undefined
    throw error
  }
}

/** Returns undefined if `work` throws, whatever the error is. */
export function attempt<Value>(work: () => Value): Value | undefined {
  try {
    return work()
  } catch {
    return undefined
  }
}

/** For the `catch` of a promise: a missing file gives undefined, and any other error is passed on. */
export function ignoreAbsence(error: unknown): undefined {
  if (!hasErrorCode(error, 'ENOENT')) throw error
  return undefined
}
