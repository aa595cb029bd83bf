// A default must not take instances from a token that has been running. Its owner knows whether it can do with one.

import { quoteWord } from '@waiter/base'
import { APP_FILE } from '@waiter/buildpack'
import { isNewToken, type JsonObject } from '@waiter/documents'
import { cliError } from '../../errors.ts'
import type { CommonFacts, Facts, Ruling } from './rule.ts'

/** The keys that limit a token to one instance, with a value that lifts the limit. */
const LIMITS = [
  { key: 'single-instance', one: true, several: false },
  { key: 'max-instances', one: 1, several: 500 },
] as const

/** @throws WaiterError with the owner's choice, if a default would limit an existing token to one instance */
export function requireSameInstances(
  { kind, token, stored, fileKeys, flagKeys }: CommonFacts & Pick<Facts, 'kind'>,
  body: JsonObject,
): Ruling {
  const isFolder = kind === 'folder'
  if (isNewToken(stored) || [stored, fileKeys, flagKeys].some(keys => LIMITS.some(({ key, one }) => keys[key] === one)))
    return {}
  // These keys cannot do without a single instance, so the limit comes with them.
  if (['data-directory', 'fixed-port'].some(key => body[key] && !stored[key])) return {}
  const limit = LIMITS.find(({ key, one }) => body[key] === one && stored[key] === undefined)
  if (limit === undefined) return {}
  const { key, one, several } = limit
  const risk =
    body['data-directory'] === true && key === 'single-instance'
      ? 'which can damage the files in its data directory'
      : 'whose clients miss what the others keep in memory'
  const line = (value: unknown): string =>
    isFolder ? `${key}: ${value}` : `waiter update ${quoteWord(token)} --${key} ${value}`
  const how = isFolder ? `write in ${APP_FILE}` : 'run'
  throw cliError(
    'refused',
    [
      `The token ${token} may run several instances, ${risk}. Choose, and deploy again. Nothing has changed.`,
      `To have only one, as a new token does, ${how}:\n  ${line(one)}`,
      `To go on with several, ${how}:\n  ${line(several)}`,
    ].join('\n'),
  )
}
