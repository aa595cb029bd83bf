import { DEFAULT_MESSAGES } from '@waiter/router/settings'
import { redactSettings } from './redact-settings.ts'
import type { Settings } from './schema.ts'
import { oneUserOf, toServicesConfig } from './services-config.ts'

/**
 * Fixed values in `/settings` that clients of the original Waiter read to know how long a change takes to spread. This
 * Waiter sends changes as they happen, so the intervals are upper bounds, and cannot be configured.
 */
const ORIGINAL_KEYS = {
  'metrics-config': { 'metrics-sync-interval-ms': 250 },
  'scheduler-syncer-interval-secs': 5,
  statsd: 'disabled',
}

/** Returns the effective settings for `/settings`, with defaults filled in and secrets hidden. */
export function showSettings(settings: Settings): Readonly<Record<string, unknown>> {
  const { defaults, token } = toServicesConfig(settings)
  const shown = redactSettings(settings) as Record<string, unknown>
  const authenticator = shown['authenticator-config'] as object
  return {
    ...shown,
    ...ORIGINAL_KEYS,
    messages: { ...DEFAULT_MESSAGES, ...settings.messages },
    'authenticator-config': { jwt: 'disabled', ...authenticator, 'one-user': { 'run-as-user': oneUserOf(settings) } },
    'service-description-defaults': defaults,
    // The original's clients expect a value for `https-redirect`.
    'token-config': {
      ...(shown['token-config'] as object),
      'token-defaults': { 'https-redirect': false, ...token.defaults },
    },
  }
}
