import type { SharedHealth } from '@waiter/store/port'

/**
 * Returns a warning about the most serious Redis problem. The cause is only logged, as it may name internal addresses.
 */
export function warnOfRedis(health: SharedHealth | undefined): string | undefined {
  if (health === undefined) return undefined
  const { isUp, isWritable, lost } = health
  if (lost > 0)
    return (
      `Redis has lost ${lost} ${lost === 1 ? 'token' : 'tokens'}. Requests use the copy of this cluster, and tokens cannot be ` +
      'changed until an administrator runs `waiter cluster recover`.'
    )
  if (!isUp) return 'Redis is unavailable. Requests are served, but tokens cannot be changed.'
  return isWritable ? undefined : 'Redis refuses writes. Requests are served, but tokens cannot be changed.'
}
