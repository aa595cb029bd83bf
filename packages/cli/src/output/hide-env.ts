import { HIDDEN } from '@waiter/services'

/**
 * Replaces the value of every variable in a response, at any depth: those of a token, of its earlier versions, of its
 * services, and of the containers of a pod template.
 */
export function hideEnvValues<T>(data: T): T {
  if (Array.isArray(data)) return data.map(hideEnvValues) as T
  if (typeof data !== 'object' || data === null) return data
  const entries = Object.entries(data).map(([key, value]) => [key, key === 'env' ? hide(value) : hideEnvValues(value)])
  return Object.fromEntries(entries)
}

function hide(env: unknown): unknown {
  if (Array.isArray(env)) return env.map(one => (one?.value === undefined ? one : { ...one, value: HIDDEN }))
  if (typeof env !== 'object' || env === null) return env
  return Object.fromEntries(Object.keys(env).map(name => [name, HIDDEN]))
}
