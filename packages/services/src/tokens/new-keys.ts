import { type JsonObject, ownValue } from '../values/json.ts'

/** The released versions that lack `NEW_KEYS`. Release 0.2.0 reports itself as 0.1.0. */
export const EARLIER_RELEASES: readonly string[] = ['0.1.0', '0.2.0']

/** The token keys that promise something which nodes of `EARLIER_RELEASES` would ignore. */
const NEW_KEYS = [
  'affinity',
  'always-on',
  'busy-check',
  'data-directory',
  'deploy-keys',
  'hosts',
  'keep-warm-secs',
  'kubernetes-object',
  'no-wake',
  'release',
  'schedule',
  'secrets-id',
  'session-idle-secs',
  'single-instance',
  'standby',
]

/** Lists the keys of a token that are in effect, and that nodes of `EARLIER_RELEASES` would ignore. */
export function findNewKeys(token: JsonObject | undefined): readonly string[] {
  if (token === undefined || token['deleted'] === true) return []
  return NEW_KEYS.filter(name => {
    const value = ownValue(token, name)
    // `standby: false` is part of the service id, so nodes that ignored it would run a second service for the token.
    if (name === 'standby') return value !== undefined
    return Array.isArray(value) ? value.length > 0 : Boolean(value)
  })
}
