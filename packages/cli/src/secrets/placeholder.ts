// Secrets belong to a token. Before the first deployment, a token that has only its user holds them.
import { type JsonObject, withoutSystemKeys } from '@waiter/documents'

export function composePlaceholder(user: string): JsonObject {
  return { owner: user, 'run-as-user': user }
}

/** Whether a stored token has only the keys that this user's deployment would give to a new one anyway. */
export function isPlaceholder(stored: JsonObject, user: string): boolean {
  const { owner, 'run-as-user': runAsUser, ...others } = withoutSystemKeys(stored)
  return owner === user && runAsUser === user && Object.keys(others).length === 0
}
