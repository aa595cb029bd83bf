import { err, ok, type Result } from '@waiter/base'
import type { ServicesConfig } from './config.ts'
import { PRIVATE_PARAMETERS } from './description/private-service.ts'
import { validateDescription } from './description/validate-description.ts'
import { listed } from './keys/checks/map-checks.ts'
import { findKey, PARAMETERS } from './keys/key-table.ts'
import { findMetadataProblems } from './tokens/token-metadata.ts'
import type { JsonObject } from './values/json.ts'
import { compilePattern } from './values/pattern.ts'

/**
 * Validates the configuration once at startup: defaults, profiles, metric groups and history length. The rest of this
 * package assumes a valid configuration.
 *
 * @returns a sentence for each problem, which names its place in the configuration
 */
export function validateServicesConfig(config: ServicesConfig): Result<undefined, readonly string[]> {
  const problems = [
    ...findDefaultsProblems(config),
    ...Object.entries(config.profiles).flatMap(([name, { defaults }]) => findProfileProblems(name, defaults, config)),
    ...config.metricGroupMappings.flatMap(({ pattern }, index) => {
      const compiled = compilePattern(pattern)
      return compiled.ok ? [] : [`metricGroupMappings[${index}]: the pattern ${compiled.error}`]
    }),
    ...findMetadataProblems(config.token.defaults as unknown as JsonObject).map(line => `token.defaults: ${line}`),
  ]
  const { historyLengthMax } = config.token
  if (!Number.isInteger(historyLengthMax) || historyLengthMax < 0 || historyLengthMax > HISTORY_LENGTH_MAX) {
    problems.push(`token.historyLengthMax: must be an integer between 0 and ${HISTORY_LENGTH_MAX} (inclusive).`)
  }
  return problems.length === 0 ? ok(undefined) : err(problems)
}

/** The history is limited because it is stored inside the token's value, and the store limits the size of values. */
export const HISTORY_LENGTH_MAX = 10

function findDefaultsProblems(config: ServicesConfig): string[] {
  const tokenOnly = [...PRIVATE_PARAMETERS, ...PARAMETERS.filter(key => key.isTokenOnly).map(key => key.name)].find(
    name => Object.hasOwn(config.defaults, name),
  )
  if (tokenOnly !== undefined) return [`defaults: only a token can set ${tokenOnly}.`]
  const validated = validateDescription(config.defaults as unknown as JsonObject, {
    config,
    missingRequiredAllowed: true,
    // Validate the defaults under the scaling policy `adaptive`. They include tuning parameters such as `scale-factor`,
    // which would otherwise select the policy `waiter`.
    defaultPolicy: 'adaptive',
  })
  return validated.ok ? [] : validated.error.problems.map(({ message }) => `defaults: ${message}`)
}

function findProfileProblems(name: string, defaults: JsonObject, config: ServicesConfig): string[] {
  const where = `profiles.${name}`
  const unknown = Object.keys(defaults).filter(key => !isForProfiles(key))
  if (unknown.length > 0) return [`${where}: has keys that a profile cannot give: ${listed(unknown)}.`]
  const validated = validateDescription(defaults, { config, missingRequiredAllowed: true })
  return [
    ...(validated.ok ? [] : validated.error.problems.map(({ message }) => `${where}: ${message}`)),
    ...findMetadataProblems(defaults).map(line => `${where}: ${line}`),
  ]
}

function isForProfiles(name: string): boolean {
  const key = findKey(name)
  return key !== undefined && !key.isTokenOnly && name !== 'profile'
}
