import type { RequestError } from '@waiter/auth'
import { DEPLOYMENT_MESSAGES } from '@waiter/services'

/** The default texts of the messages that an administrator may override, by key. */
const SENTENCES: Readonly<Record<string, string>> = {
  'backend-connect-error': 'Request failed to connect to service backend',
  'backend-request-failed': 'Request to service backend failed',
  'backend-request-timed-out': 'Request to service backend timed out',
  'cannot-identify-service': 'Unable to identify service using waiter headers/token',
  'invalid-service-description': 'Service description using waiter headers/token improperly configured',
  'not-found': 'Not found',
}

/** The default texts of all messages that the `messages` setting can override. */
export const DEFAULT_MESSAGES: Readonly<Record<string, string>> = { ...DEPLOYMENT_MESSAGES, ...SENTENCES }

/** The valid keys of the `messages` setting. */
export const MESSAGE_KEYS = Object.keys(DEFAULT_MESSAGES) as [string, ...string[]]

/** The configured message overrides, by key. */
export type Messages = Readonly<Record<string, string | undefined>>

/** Returns the message of the 503 response for a service that cannot start. */
export function deploymentMessage(
  { key, message }: { readonly key: string; readonly message: string },
  messages: Messages,
): string {
  return `Deployment error: ${(Object.hasOwn(messages, key) ? messages[key] : undefined) ?? message}`
}

/** Applies the configured message override to an error, and keeps any details that follow the message. */
export function withMessages(error: RequestError, messages: Messages): RequestError {
  const reason = error.details?.['deployment-error']
  if (typeof reason === 'string') {
    const text = Object.hasOwn(messages, reason) ? messages[reason] : undefined
    return text === undefined ? error : { ...error, message: `Deployment error: ${text}` }
  }
  for (const [key, text] of Object.entries(messages)) {
    const sentence = SENTENCES[key]
    if (text === undefined || sentence === undefined || !error.message.startsWith(sentence)) continue
    return { ...error, message: text + error.message.slice(sentence.length) }
  }
  return error
}
