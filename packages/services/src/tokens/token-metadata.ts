import type { ServicesConfig, TokenDefaults } from '../config.ts'
import { SYSTEM_KEYS, USER_METADATA } from '../keys/key-table.ts'
import type { PreviousToken, TokenUserMetadata } from '../model/token.ts'
import { type JsonObject, ownValue } from '../values/json.ts'

/** The names of the system metadata that the API shows, and accepts from an administrator. */
export const SYSTEM_METADATA: readonly string[] = SYSTEM_KEYS.filter(key => !key.isHidden).map(key => key.name)

/** Returns a message for each problem with the user metadata in a token body. */
export function findMetadataProblems(body: JsonObject): readonly string[] {
  return USER_METADATA.flatMap(({ name, check }) => {
    const value = ownValue(body, name)
    return value === undefined ? [] : (check(value, name) ?? [])
  })
}

/** Metadata that governs a request, with profile and defaults filled in. */
export type EffectiveTokenMetadata = TokenUserMetadata & TokenDefaults

/** Merges the defaults, the profile and the tokens' metadata; later ones win. */
export function computeTokenMetadata(merged: PreviousToken, config: ServicesConfig): EffectiveTokenMetadata {
  const profile = merged.profile
  const profileDefaults =
    profile !== undefined && Object.hasOwn(config.profiles, profile) ? config.profiles[profile]!.defaults : {}
  const metadata: Record<string, unknown> = { ...config.token.defaults }
  for (const source of [profileDefaults, merged as JsonObject]) {
    for (const { name } of USER_METADATA) {
      const value = ownValue(source, name)
      if (value !== undefined) metadata[name] = value
    }
  }
  // Tokens and profiles were validated when they were written.
  return metadata as unknown as EffectiveTokenMetadata
}
