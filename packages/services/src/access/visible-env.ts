import type { PreviousToken, TokenRecord } from '../model/token.ts'
import { mayReadVersion, type TokenViewer } from './version-access.ts'

/**
 * The placeholder for a redacted `env` value. Token writes that contain it are rejected, so that nobody stores a copy
 * of a redacted token with placeholders instead of the real values.
 */
export const HIDDEN = '<hidden>'

/**
 * Hides the values in `env`, which may be secrets, and keeps the names. A pod template has variables too, so it is
 * hidden entirely.
 */
export function hideEnv<Description extends Pick<PreviousToken, 'env'>>(description: Description): Description {
  const { env } = description
  const rest = hidePodTemplate(description)
  if (env === undefined) return rest
  return { ...rest, env: Object.fromEntries(Object.keys(env).map(name => [name, HIDDEN])) }
}

/** Replaces the pod template with a placeholder. The placeholder is invalid, so a copy of the token is rejected. */
export function hidePodTemplate<Description extends object>(description: Description): Description {
  return 'pod-template' in description ? { ...description, 'pod-template': { [HIDDEN]: true } } : description
}

/** Returns a token and its history, hiding the values that the viewer may not read. Tags have variables too, so they go. */
export function visibleToken(record: TokenRecord, viewer: TokenViewer): TokenRecord {
  const show = <Version extends PreviousToken>(version: Version): Version => {
    const shown = mayReadVersion(record, version, viewer) ? version : hideEnv(version)
    return version.previous === undefined ? shown : { ...shown, previous: show(version.previous) }
  }
  const { 'version-tags': _, ...untagged } = show(record)
  return untagged
}
