import { err, type Millis, ok, type Result } from '@waiter/base'
import type { ServicesConfig } from '../config.ts'
import { listed } from '../keys/checks/map-checks.ts'
import type { ServiceDescription } from '../model/description.ts'
import { findParameter } from '../model/parameters.ts'
import { isJsonObject, type JsonObject, sortedCopy } from '../values/json.ts'
import type { ServiceOverrides } from './effective-description.ts'
import { validateDescription } from './validate-description.ts'

/** Overrides of one service as they are stored and shown. */
export interface OverridesRecord {
  readonly overrides: ServiceOverrides
  readonly 'last-updated-by': string
  readonly time: Millis
}

export interface OverridesInput {
  readonly core: ServiceDescription
  /** The current overrides. The new ones are merged over them. */
  readonly existing: ServiceOverrides
  /** The request's body as parsed JSON. */
  readonly body: unknown
  readonly config: ServicesConfig
  /** True if a token refers to the service. A service without a token gets the scaling policy `waiter` by default. */
  readonly hasToken?: boolean
}

/**
 * Merges the body into the existing overrides. Every parameter must be overridable, and the service must stay valid.
 *
 * @returns the overrides to store, or the messages for a 400 response
 */
export function validateOverrides(input: OverridesInput): Result<ServiceOverrides, string> {
  const { core, existing, body, config } = input
  if (!isJsonObject(body)) return err('Overrides must be a JSON object from parameter to value.')
  const refused = Object.keys(body).filter(name => findParameter(name)?.isOverridable !== true)
  if (refused.length > 0) return err(`Cannot override the following parameter(s): ${listed(refused)}`)
  const merged: JsonObject = { ...existing, ...body }
  // Validate the merged description, because an override may contradict it (such as a minimum above the maximum).
  const defaultPolicy = input.hasToken === true ? undefined : 'waiter'
  // No override changes `env`, which may contain reserved variables that Waiter has added.
  const whole = validateDescription(
    { ...core, env: {}, ...merged },
    { config, missingRequiredAllowed: true, defaultPolicy },
  )
  if (!whole.ok) return err(whole.error.friendlyMessage)
  return ok(sortedCopy(merged) as ServiceOverrides)
}
