import { err, ok, type Result } from '@waiter/base'
import { findInternalProblems } from '../access/internal-service.ts'
import { HIDDEN } from '../access/visible-env.ts'
import type { ServicesConfig } from '../config.ts'
import { mergeDefaults, profileParameters } from '../description/effective-description.ts'
import { CONFIG_TOKEN_VARIABLE, findPrivateFeature, findPrivateProblems } from '../description/private-service.ts'
import { findSingleInstanceProblems } from '../description/single-instance.ts'
import { findMissingRequired, validateDescription } from '../description/validate-description.ts'
import { listed } from '../keys/checks/map-checks.ts'
import type { ServiceDescription } from '../model/description.ts'
import type { TokenError } from '../model/token.ts'
import { findPlatformProblems } from '../platforms/check-platform.ts'
import { findPlatform } from '../platforms/find-platform.ts'
import { findKeepProblems } from '../platforms/keep-problems.ts'
import { pickParameters } from '../request/discover-service.ts'
import { redactEnv } from '../request/resolve-descriptor.ts'
import { findMetadataProblems } from '../tokens/token-metadata.ts'
import { tokenError } from '../tokens/token-name.ts'
import { pickEditable } from '../tokens/token-record.ts'
import { isJsonObject, type JsonObject, ownValue } from '../values/json.ts'

/**
 * Validates a token body and returns its editable part. Parameters may be missing, but those present must be valid, and
 * some require others. All problems are reported at once.
 */
export function validateTokenBody(body: JsonObject, config: ServicesConfig): Result<JsonObject, TokenError> {
  const described = validateDescription(body, { config, missingRequiredAllowed: true, isPartial: true })
  const lines: string[] = [...findMetadataProblems(body)]
  const issue: Record<string, string> = {}
  if (described.ok) lines.push(...findCombinationProblems(described.value, body, config))
  else {
    lines.unshift(described.error.friendlyMessage)
    for (const { parameter, message } of described.error.problems)
      if (parameter !== undefined) issue[parameter] = message
  }
  if (lines.length > 0) {
    const friendly = lines.join('\n')
    return err(
      tokenError(400, `Validation failed for token:\n${friendly}`, {
        'friendly-error-message': friendly,
        issue,
        message: 'Validation failed for token',
        'service-description': redactEnv({ ...pickParameters(body as ServiceDescription) }),
        type: 'service-description-error',
      }),
    )
  }
  const parameters: JsonObject = described.ok ? (described.value as JsonObject) : {}
  // Take the metadata from the body, and the parameters in normalized form (`allowed-params` is a sorted set).
  return ok({ ...pickEditable(body), ...parameters })
}

function findCombinationProblems(description: ServiceDescription, body: JsonObject, config: ServicesConfig): string[] {
  const token = { ...body, ...description }
  const feature = findPrivateFeature(token)
  const lines = [
    ...(feature === undefined ? [] : findPrivateProblems(feature, token, config)),
    ...findSingleInstanceProblems(token, config),
    ...findInternalProblems(token),
    ...findPlatformProblems(description, config),
    ...findKeepProblems(mergeDefaults(description, config), findPlatform(description, config).kind),
  ]
  const merged = mergeDefaults(description, config)
  const missing = findMissingRequired(description, config)
  if (merged.authentication === 'disabled') {
    const permitted = description['permitted-user'] ?? profileParameters(description.profile, config)['permitted-user']
    if (permitted !== '*') {
      lines.push('Tokens with authentication disabled must specify permitted-user as *, so that anybody may use them.')
    }
    if (missing.length > 0) {
      lines.push(`Tokens with authentication disabled must specify all required parameters: ${sayMissing(missing)}`)
    }
    if (merged['run-as-user'] === '*') {
      lines.push(
        'Tokens with authentication disabled must specify a concrete run-as-user: there is no requester to run as.',
      )
    }
  }
  if (ownValue(body, 'always-on') === true) lines.push(...findUnattendedProblems('always-on', description, config))
  const schedule = ownValue(body, 'schedule')
  if (Array.isArray(schedule) && schedule.length > 0)
    lines.push(...findUnattendedProblems('schedule', description, config), ...findLargeWindows(schedule, config))
  // `interstitial-secs` (the "service is starting" page) needs all required parameters except `run-as-user`. Without
  // that one, the service runs as the requester, who is known before the page is shown.
  const missingForPage = missing.filter(name => name !== 'run-as-user')
  if ((merged['interstitial-secs'] ?? 0) > 0 && missingForPage.length > 0) {
    lines.push(`Tokens with interstitial-secs must specify all required parameters: ${sayMissing(missingForPage)}`)
  }
  const hidden = Object.entries(description.env ?? {}).filter(([, value]) => value === HIDDEN)
  if (hidden.length > 0) {
    const names = listed(hidden.map(([name]) => name))
    lines.push(`env has ${HIDDEN} in place of a value: ${names}. Copy the token as its owner or as an administrator.`)
  }
  const setsConfigToken = description.env !== undefined && Object.hasOwn(description.env, CONFIG_TOKEN_VARIABLE)
  if (ownValue(body, 'service-mapping') === 'exclusive' && setsConfigToken) {
    lines.push(`Tokens with service-mapping exclusive cannot set ${CONFIG_TOKEN_VARIABLE} in env: Waiter sets it.`)
  }
  return lines
}

/** Checks a token whose `key` starts its service without a request. */
export function findUnattendedProblems(key: string, description: ServiceDescription, config: ServicesConfig): string[] {
  const lines: string[] = []
  if ((description['run-as-user'] ?? '*') === '*' && config.oneUser === undefined)
    lines.push(`Tokens with ${key} must specify a concrete run-as-user: there is no requester to run as.`)
  const others = findMissingRequired(description, config).filter(name => name !== 'run-as-user')
  if (others.length > 0) lines.push(`Tokens with ${key} must specify all required parameters: ${sayMissing(others)}`)
  return lines
}

/** Applies the operator's limit on `min-instances` to the windows of a schedule, which have the same effect. */
function findLargeWindows(schedule: readonly unknown[], config: ServicesConfig): string[] {
  const max = config.constraints['min-instances']?.max ?? Number.POSITIVE_INFINITY
  return schedule.flatMap((entry, index) => {
    const count = isJsonObject(entry) ? entry['instances'] : undefined
    return typeof count === 'number' && count > max
      ? `schedule[${index}].instances is ${count}, but this cluster allows at most ${max}, as for min-instances.`
      : []
  })
}

function sayMissing(names: readonly string[]): string {
  return `${names.join(', ')} ${names.length === 1 ? 'is' : 'are'} missing.`
}
