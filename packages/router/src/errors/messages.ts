import type { RequestError } from '@waiter/auth'
import { DEPLOYMENT_MESSAGES, REQUEST_MESSAGES } from '@waiter/services'

/** The default texts of all messages that the `messages` setting can override. */
export const DEFAULT_MESSAGES: Readonly<Record<string, string>> = { ...DEPLOYMENT_MESSAGES, ...REQUEST_MESSAGES }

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
  for (const [key, sentence] of Object.entries(REQUEST_MESSAGES)) {
    const text = messages[key]
    if (text === undefined || !error.message.startsWith(sentence)) continue
    return { ...error, message: text + error.message.slice(sentence.length) }
  }
  return error
}
