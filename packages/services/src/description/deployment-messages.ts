/**
 * The messages for services that cannot start, keyed as in the setting `messages`. Clients see them after `Deployment
 * error: `.
 */
export const DEPLOYMENT_MESSAGES = {
  'bad-socket': 'The connection was closed before the health check was answered',
  'bad-startup-command': 'Invalid startup command',
  'cannot-connect': 'Unable to connect to run health checks',
  'health-check-requires-authentication': 'The health check requires authentication',
  'health-check-timed-out': 'Health check timed out',
  'invalid-health-check-response': 'The health check never answered with a 2xx status',
  'not-enough-memory': 'Not enough memory allocated',
  'tls-error': 'TLS error during health checks',
} as const

const SUGGESTED_SECS = { least: 600, most: 3_600 }

/**
 * Suggests `grace-period-secs` for a start that has outlasted the present value. Nobody knows how long the start needs, and
 * each try takes minutes, whereas a value that is too high delays no start.
 */
export function suggestGraceSecs(presentSecs: number): number {
  return Math.min(SUGGESTED_SECS.most, Math.max(SUGGESTED_SECS.least, 2 * presentSecs))
}
