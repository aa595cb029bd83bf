import type { Millis } from '@waiter/base'
import {
  findSecretsProblems,
  type PreviousToken,
  type RolloutRecord,
  type ServicesConfig,
  type TokenRecord,
  truncateHistory,
  usesFallback,
} from '@waiter/services'

export interface FirstSecretInput {
  readonly live: TokenRecord
  readonly rollout: RolloutRecord | undefined
  /** A new random id for the token's secrets. */
  readonly id: string
  readonly user: string
  readonly nowMs: Millis
  readonly config: ServicesConfig
}

/**
 * Returns the token to store with its first secret. The id makes it a new version, which takes over like any other.
 *
 * An earlier version may get requests too: in a split, or if the latest one is withdrawn or has never served. A copy of
 * that version with the id is then written first. The copy becomes the fallback, so that both versions get the secrets.
 */
export function addSecretsId({ live, rollout, id, user, nowMs, config }: FirstSecretInput): TokenRecord {
  const writeAfter = (before: TokenRecord, { previous: _, ...version }: PreviousToken): TokenRecord => {
    const previous = truncateHistory(before, config.token.historyLengthMax)
    const written = { deleted: false, 'last-update-time': nowMs, 'last-update-user': user, 'secrets-id': id }
    const tags = live['version-tags'] && { 'version-tags': live['version-tags'] }
    return { ...version, ...written, ...(previous && { previous }), ...tags } as TokenRecord
  }
  const fallback = rollout !== undefined && needsFallback(rollout) ? rollout.fallback?.token : undefined
  const isCopied = fallback !== undefined && findSecretsProblems(fallback, config).length === 0
  return writeAfter(isCopied ? writeAfter(live, fallback) : live, live)
}

function needsFallback(rollout: RolloutRecord): boolean {
  return usesFallback(rollout) || (!rollout.latest.isGood && rollout.fallback?.isGood === true)
}

/** Returns the id of a token's secrets. Returns undefined if it has none, is deleted, or does not exist. */
export function secretsIdOf(token: PreviousToken | undefined): string | undefined {
  return token?.deleted === true ? undefined : token?.['secrets-id']
}
