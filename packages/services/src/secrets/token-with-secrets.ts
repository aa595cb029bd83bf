import type { Millis } from '@waiter/base'
import type { ServicesConfig } from '../config.ts'
import { findPrivateProblems } from '../description/private-service.ts'
import { worksOn } from '../platforms/capabilities.ts'
import { findPlatform } from '../platforms/find-platform.ts'
import { type RolloutRecord, usesFallback } from '../rollout/rollout-record.ts'
import type { PreviousToken, TokenRecord } from '../tokens/token.ts'
import { truncateHistory } from '../tokens/token-record.ts'

/** Explains why a platform of the kind Mesos or Marathon gets no secrets. */
export function explainNoSecrets(platform: string): string {
  return `Secrets are not available on the platform ${platform}, because Mesos and Marathon show the variables of tasks in their APIs.`
}

/** Returns a sentence for each reason why a token cannot have secrets. */
export function findSecretsProblems(token: PreviousToken, config: ServicesConfig): readonly string[] {
  const { name, kind } = findPlatform(token, config)
  const refusals = worksOn('token-secrets', kind) ? [] : [explainNoSecrets(name)]
  return [...findPrivateProblems('secrets', token, config), ...refusals]
}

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
    return { ...version, ...written, ...(previous && { previous }) } as TokenRecord
  }
  const fallback = rollout !== undefined && needsFallback(rollout) ? rollout.fallback?.token : undefined
  const isCopied = fallback !== undefined && findSecretsProblems(fallback, config).length === 0
  return writeAfter(isCopied ? writeAfter(live, fallback) : live, live)
}

function needsFallback(rollout: RolloutRecord): boolean {
  return usesFallback(rollout) || (!rollout.latest.isGood && rollout.fallback?.isGood === true)
}
