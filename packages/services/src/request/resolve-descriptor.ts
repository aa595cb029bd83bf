import { err, ok, type Result } from '@waiter/base'
import { chooseAuthorizationMode } from '../access/authorization-mode.ts'
import { createSimpleEntitlements } from '../access/entitlements.ts'
import { mayUseRelease, withholdSecrets } from '../access/env-access.ts'
import { hidePodTemplate } from '../access/visible-env.ts'
import type { ServicesConfig } from '../config.ts'
import { computeEffectiveDescription } from '../description/effective-description.ts'
import {
  CONFIG_TOKEN_VARIABLE,
  findPrivateFeature,
  markPrivate,
  PRIVATE_PARAMETERS,
  privateIdentityOf,
} from '../description/private-service.ts'
import { computeServiceId } from '../description/service-id.ts'
import { type DescriptionProblems, validateDescription } from '../description/validate-description.ts'
import type { ServiceDefinition, ServiceDescription } from '../model/description.ts'
import type { SourceToken } from '../model/token.ts'
import { kindOf } from '../platforms/find-platform.ts'
import type { Discovery } from '../tokens/discovery.ts'
import { isJsonObject } from '../values/json.ts'
import type { Descriptor, DescriptorError } from './descriptor.ts'
import { discoverService } from './discover-service.ts'
import { type HeaderParameters, readHeaderParameters } from './header-parameters.ts'
import { REQUEST_MESSAGES } from './request-messages.ts'
import { resolveAddress } from './resolve-address.ts'
import type { ResolveInput } from './resolve-input.ts'

const EVERYBODY_HIS_OWN = createSimpleEntitlements()

export type { ResolveInput }

/** Resolves a request to a service: runs the discovery, then {@link resolveDiscovery}. */
export function resolveDescriptor(input: ResolveInput): Result<Descriptor, DescriptorError> {
  const discovery = discoverService(input)
  return discovery.ok ? resolveDiscovery(discovery.value, input) : discovery
}

/**
 * Resolves tokens and headers to the service that serves the request. Authorization (`authorizeRequest`) and fallback
 * to an older version happen afterwards.
 */
export function resolveDiscovery(discovery: Discovery, input: ResolveInput): Result<Descriptor, DescriptorError> {
  const { version } = discovery
  if (version === undefined) return resolveTokens(discovery, input)
  return resolveAddress({ ...discovery, version }, input, resolveTokens)
}

function resolveTokens(discovery: Discovery, input: ResolveInput): Result<Descriptor, DescriptorError> {
  const read = readHeaderParameters(input.headers)
  if (!read.ok) return err(headerError(read.error, {}))
  const headers = read.value
  const refusal = refuseHeaders(discovery, headers, input) ?? refuseDerivation(discovery, headers)
  if (refusal !== undefined) return err(refusal)
  // A header replaces the token's whole parameter. For example, `env` is not merged key by key.
  const merged = { ...discovery.template, ...headers.parameters }
  if (Object.keys(merged).length === 0 && Object.keys(headers.params).length === 0) {
    return err(unknownService(discovery))
  }
  const forbiddenParams = findForbiddenParams(merged, headers)
  if (forbiddenParams !== undefined) return err(forbiddenParams)
  const users = assignUsers(merged, discovery, headers, input)
  if (!users.ok) return users
  const { description, source: runAsUserSource } = users.value
  // `refuseDerivation` has made sure that a private token is the only one.
  const [first] = discovery.records
  const feature = first && findPrivateFeature(first.record)
  // The token may have been written while this Waiter had only one user.
  if (feature !== undefined && runAsUserSource === 'requester' && input.config.oneUser === undefined)
    return err(headerError(`A token with ${feature} needs a concrete run-as-user`, {}))
  // Other tokens fall back to another platform if theirs is removed from the configuration.
  if (first?.record['kubernetes-object'] && kindOf(first.record.scheduler, input.config) === 'process')
    return err(
      headerError(`This token runs only on the platform ${first.record.scheduler}, which is not configured`, {}),
    )
  const { requester, entitlements = EVERYBODY_HIS_OWN } = input
  const recipient = { requester, runAsUser: description['run-as-user'], entitlements }
  if (!mayUseRelease({ sources: discovery.sources, headers }, recipient))
    return err(headerError("Only a token's owner may run its release with another command or as another user", {}))
  const given = withholdSecrets(description, { sources: discovery.sources, headers }, recipient)
  const mapped = applyServiceMapping(withParams(given, headers), discovery, input.config)
  const valid = validate(mapped, { discovery, headers, config: input.config })
  if (!valid.ok) return valid
  const core =
    first === undefined || feature === undefined ? valid.value : markPrivate(valid.value, first.token, first.record)
  return ok(assemble({ core, discovery, headers, input, runAsUserSource }))
}

/**
 * Returns true if the request's tokens get a service of their own, even if other tokens have the same description. That
 * holds for private tokens, for those with a release, for `service-mapping: exclusive`, and for `default` in tokens updated after
 * `exclusivePromotionStartTimeMs`.
 */
function isExclusive(discovery: Discovery, config: ServicesConfig): boolean {
  if (discovery.records.length === 0 || discovery.hasRawServiceId) return false
  if (discovery.records.some(({ record }) => findPrivateFeature(record) !== undefined)) return true
  // The instances of a release share a writable directory, which another token must not reach.
  if (discovery.template.release !== undefined) return true
  const mapping = discovery.metadata['service-mapping']
  if (mapping !== 'default') return mapping === 'exclusive'
  const updatedMs = Math.max(...discovery.records.map(one => one.record['last-update-time']))
  return updatedMs > config.token.exclusivePromotionStartTimeMs
}

function refuseHeaders(
  discovery: Discovery,
  headers: HeaderParameters,
  { isIdOnly }: ResolveInput,
): DescriptorError | undefined {
  if (!isIdOnly && Object.hasOwn(headers.parameters, 'authentication')) {
    return headerError('An authentication parameter is not supported for on-the-fly headers', {})
  }
  const { authentication = 'standard' } = headers.parameters
  if (authentication !== 'standard' && authentication !== 'disabled') {
    return headerError("authentication must be one of: 'disabled', 'standard'", {})
  }
  if (discovery.version !== undefined && Object.keys(headers.parameters).length > 0)
    return headerError('The address of a version cannot be combined with headers that describe a service', {})
  if (discovery.isAuthenticationDisabled && headers.isPresent) {
    return headerError('An authentication disabled token may not be combined with on-the-fly headers', {})
  }
  if (headers.parameters['idle-timeout-mins'] === 0) {
    return headerError('idle-timeout-mins on-the-fly header configured to a value of zero is not supported', {})
  }
  return undefined
}

/** Refuses a request that would derive a further service from a private token or service. */
function refuseDerivation({ sources }: Discovery, headers: HeaderParameters): DescriptorError | undefined {
  const forged = PRIVATE_PARAMETERS.find(name => Object.hasOwn(headers.parameters, name))
  if (forged !== undefined) return headerError(`Only a token can set ${forged}, not a header`, {})
  for (const { description } of sources) {
    const feature = findPrivateFeature(description)
    if (feature === undefined && privateIdentityOf(description) === undefined) continue
    const subject = feature === undefined ? 'A private service' : `A token with ${feature}`
    if (sources.length > 1) return headerError(`${subject} cannot be combined with other tokens`, {})
    if (headers.isPresent) return headerError(`${subject} cannot be combined with headers that describe a service`, {})
  }
  return undefined
}

function findForbiddenParams(
  merged: Readonly<Record<string, unknown>>,
  headers: HeaderParameters,
): DescriptorError | undefined {
  const names = Object.keys(headers.params)
  if (names.length === 0) return undefined
  const allowed = Array.isArray(merged['allowed-params']) ? merged['allowed-params'] : []
  if (names.every(name => allowed.includes(name))) return undefined
  return headerError('Some params cannot be configured', { 'allowed-params': allowed, params: [...names].sort() })
}

function withParams(merged: Record<string, unknown>, headers: HeaderParameters): Record<string, unknown> {
  if (Object.keys(headers.params).length === 0) return merged
  const base = isJsonObject(merged.env) ? merged.env : {}
  return { ...merged, env: { ...base, ...headers.params } }
}

interface Users {
  readonly description: Record<string, unknown>
  readonly source: Descriptor['runAsUserSource']
}

/** Determines which user runs the service and which users may call it. */
function assignUsers(
  description: Record<string, unknown>,
  discovery: Discovery,
  headers: HeaderParameters,
  input: ResolveInput,
): Result<Users, DescriptorError> {
  const { entitlements = EVERYBODY_HIS_OWN } = input
  const requester = input.requester === undefined ? undefined : entitlements.nameOf(input.requester)
  const users = { ...description }
  let source: Users['source'] = Object.hasOwn(headers.parameters, 'run-as-user') ? 'header' : 'token'
  const namespace = users.namespace
  if (users['run-as-user'] === '*' && namespace !== undefined && namespace !== '*') {
    return err(headerError('Cannot use run-as-requester with a specific namespace', {}))
  }
  const hasParameterHeaders = Object.keys(headers.parameters).length > 0
  if (hasParameterHeaders) {
    if (source === 'token' && requester !== undefined) {
      users['run-as-user'] = requester
      source = 'requester'
    }
    const permitted = headers.parameters['permitted-user'] ?? requester
    if (permitted !== undefined) users['permitted-user'] = permitted
  }
  if (users['run-as-user'] === '*') delete users['run-as-user']
  const isOnTheFly = headers.isPresent || discovery.source === 'header'
  if (
    users['run-as-user'] === undefined &&
    requester !== undefined &&
    (isOnTheFly || input.isOneUser || input.hasConsent === true)
  ) {
    source = isOnTheFly || !input.isOneUser ? 'requester' : 'one-user'
    users['run-as-user'] = requester
    users['permitted-user'] = headers.parameters['permitted-user'] ?? requester
  }
  if (namespace === '*') {
    if (users['run-as-user'] === undefined) delete users.namespace
    else users.namespace = users['run-as-user']
  }
  return ok({ description: users, source })
}

function applyServiceMapping(
  description: Record<string, unknown>,
  discovery: Discovery,
  config: ServicesConfig,
): Record<string, unknown> {
  if (!isExclusive(discovery, config)) return description
  const base = isJsonObject(description.env) ? description.env : {}
  const tokens = discovery.records.map(one => one.token).join(',')
  return { ...description, env: { ...base, [CONFIG_TOKEN_VARIABLE]: tokens } }
}

interface Origin {
  readonly discovery: Discovery
  readonly headers: HeaderParameters
  readonly config: ServicesConfig
}

function validate(
  description: Record<string, unknown>,
  { discovery, headers, config }: Origin,
): Result<ServiceDescription, DescriptorError> {
  // A known service was validated when it was created, and stays usable even if limits were lowered since.
  const isKnownService = discovery.hasRawServiceId && discovery.names.length === 1 && !headers.isPresent
  if (isKnownService && description['run-as-user'] !== undefined) return ok(description as ServiceDescription)
  // Validate a token's service under the policy `adaptive`, which allows `min-instances: 0`. The value was validated
  // when the token was written, and a later change of the cluster's defaults must not invalidate it.
  const defaultPolicy = discovery.records.length > 0 ? 'adaptive' : 'waiter'
  const validated = validateDescription(description, { config, missingRequiredAllowed: false, defaultPolicy })
  if (validated.ok) return validated
  const { problems } = validated.error
  const isOnlyUserMissing =
    description['run-as-user'] === undefined && problems.every(problem => problem.parameter === 'run-as-user')
  const needsConsent = isOnlyUserMissing && discovery.source === 'host' && !headers.isPresent
  return err(
    invalidDescription(validated.error, description, needsConsent ? 'consent-required' : 'invalid-description'),
  )
}

interface Parts {
  readonly core: ServiceDescription
  readonly discovery: Discovery
  readonly headers: HeaderParameters
  readonly input: ResolveInput
  readonly runAsUserSource: Descriptor['runAsUserSource']
}

function assemble({ core, discovery, headers, input, runAsUserSource }: Parts): Descriptor {
  const id = computeServiceId(core, input.config.servicePrefix)
  const effective = computeEffectiveDescription(core, input.config, input.findOverrides?.(id))
  const definition: ServiceDefinition = { id, core, effective }
  const { metadata, template } = discovery
  const tokens = discovery.records.map(({ token, version }) => ({ token, version }))
  const namesBothUsers =
    template['run-as-user'] !== undefined && template['run-as-user'] !== '*' && template['permitted-user'] !== undefined
  const isSet = (key: 'socket-timeout-ms' | 'streaming-timeout-ms'): boolean =>
    metadata[key] !== input.config.token.defaults[key] ||
    discovery.records.some(({ record }) => record[key] !== undefined)
  return {
    serviceId: id,
    core,
    effective,
    definition,
    tokens,
    reference: tokens.length > 0 ? tokens : rawReference(discovery),
    isOnTheFly: headers.isPresent || discovery.source === 'header',
    hasDescriptionHeaders: headers.isPresent,
    runAsUserSource,
    isPreauthorized:
      discovery.records.length === 1 && !headers.isPresent && namesBothUsers && !discovery.hasRawServiceId,
    isAuthenticationDisabled: discovery.isAuthenticationDisabled,
    authorizationMode: chooseAuthorizationMode(discovery, effective, input.headers.get('forward-authorization')),
    timeouts: {
      queueTimeoutMs: metadata['queue-timeout-ms'],
      socketTimeoutMs: metadata['socket-timeout-ms'],
      streamingTimeoutMs: metadata['streaming-timeout-ms'],
      isSocketTimeoutSet: isSet('socket-timeout-ms'),
      isStreamingTimeoutSet: isSet('streaming-timeout-ms'),
    },
    fallbackPeriodSecs: metadata['fallback-period-secs'],
    discovery,
  }
}

function headerError(message: string, details: Readonly<Record<string, unknown>>): DescriptorError {
  return { kind: 'invalid-headers', status: 400, message, errorClass: 'waiter.ServiceMisconfigured', details }
}

function unknownService(discovery: Discovery): DescriptorError {
  return {
    kind: 'unknown-service',
    status: 400,
    message: REQUEST_MESSAGES['cannot-identify-service'],
    errorClass: 'waiter.ServiceUnknown',
    details: discovery.names.length === 0 ? {} : { token: discovery.names.join(',') },
  }
}

function invalidDescription(
  problems: DescriptionProblems,
  description: Readonly<Record<string, unknown>>,
  kind: 'consent-required' | 'invalid-description',
): DescriptorError {
  const issue: Record<string, string> = {}
  for (const { parameter, message } of problems.problems) {
    if (parameter !== undefined) issue[parameter] = message
  }
  return {
    kind,
    status: 400,
    message: `${REQUEST_MESSAGES['invalid-service-description']}\n${problems.friendlyMessage}`,
    errorClass: 'waiter.ServiceMisconfigured',
    details: {
      'friendly-error-message': problems.friendlyMessage,
      issue,
      'service-description': redactEnv(description),
      type: 'service-description-error',
    },
  }
}

/** Hides the values of variables in an error response, because they may be secrets. */
export function redactEnv(description: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  const env = description.env
  const rest = hidePodTemplate(description)
  if (typeof env !== 'object' || env === null) return rest
  return { ...rest, env: Object.keys(env) }
}

/**
 * Records that a request named the service by its id (`^SERVICE-ID#…`), in the form of a token reference. The version
 * is empty, so the reference does not make the service the current version of any token.
 */
function rawReference({ names, hasRawServiceId }: Discovery): readonly SourceToken[] {
  return hasRawServiceId ? names.map(token => ({ token, version: '' })) : []
}
