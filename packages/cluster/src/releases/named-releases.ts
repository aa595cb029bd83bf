import type { StepRecord } from '@waiter/applications'
import type { ReleaseId } from '@waiter/releases'
import {
  keptWritesOf,
  type PreviousToken,
  type RolloutRecord,
  STORE_PREFIXES,
  type TokenRecord,
} from '@waiter/services'

/** For each key prefix whose records can name a release, a function that lists the descriptions in such a record. */
const DESCRIPTIONS: Readonly<Record<string, (record: never) => readonly (PreviousToken | undefined)[]>> = {
  // A deleted token has no history to which a user could roll back.
  [STORE_PREFIXES.tokens]: (token: TokenRecord) => (token.deleted === true ? [] : keptWritesOf(token)),
  [STORE_PREFIXES.rollouts]: ({ latest, fallback, withdrawn }: RolloutRecord) => [
    latest.token,
    fallback?.token,
    ...withdrawn.map(({ write }) => write),
  ],
  [STORE_PREFIXES.releaseSteps]: ({ runs }: StepRecord) =>
    runs.flatMap(run => [run, ...(run.places ?? [])]).flatMap(({ files }) => (files ? { release: files } : [])),
  // The leader keeps such a record for each service that runs, or that a silent host may still run.
  [STORE_PREFIXES.services]: ({ core }: { readonly core: PreviousToken }) => [core],
}

/** The key prefixes of the records that keep releases from being collected. */
export const NAMING_PREFIXES: readonly string[] = Object.keys(DESCRIPTIONS)

/** Lists the releases that a stored record below one of `NAMING_PREFIXES` names. */
export function listNamedReleases(prefix: string, text: string): readonly ReleaseId[] {
  if (!text.includes('"release"') && !text.includes('"files"')) return []
  const descriptions = DESCRIPTIONS[prefix]?.(JSON.parse(text) as never) ?? []
  return descriptions.flatMap(description => description?.release ?? [])
}
