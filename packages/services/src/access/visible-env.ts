import { mayReadTokenEnv } from './env-access.ts'
import type { Entitlements } from './entitlements.ts'
import type { PreviousToken, TokenRecord } from '../tokens/token.ts'

/** What others see of a value. No token can be written with it: a copy made by who may not read it is no copy. */
export const HIDDEN = '<hidden>'

/** Whose eyes a token is seen with. */
export interface TokenViewer {
  /** Undefined if the user is unknown. */
  readonly requester: string | undefined
  readonly entitlements: Entitlements
}

/**
 * People keep secrets in `env`: others see the names of its variables, not their values. A pod template has variables too, and
 * is hidden as a whole.
 */
export function hideEnv<Description extends Pick<PreviousToken, 'env'>>(description: Description): Description {
  const { env } = description
  const rest = hidePodTemplate(description)
  if (env === undefined) return rest
  return { ...rest, env: Object.fromEntries(Object.keys(env).map(name => [name, HIDDEN])) }
}

/** The placeholder is no valid template, so a copy of the token is refused. */
export function hidePodTemplate<Description extends object>(description: Description): Description {
  return 'pod-template' in description ? { ...description, 'pod-template': { [HIDDEN]: true } } : description
}

/** A token with its history as a user may see it. A user who may see its variables may also see former ones. */
export function visibleToken(record: TokenRecord, { requester, entitlements }: TokenViewer): TokenRecord {
  return mayReadTokenEnv(requester, record, entitlements) ? record : hideAll(record)
}

function hideAll<Version extends PreviousToken>(version: Version): Version {
  const hidden = hideEnv(version)
  return version.previous === undefined ? hidden : { ...hidden, previous: hideAll(version.previous) }
}
