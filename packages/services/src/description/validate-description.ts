import { err, ok, type Result } from '@waiter/base'
import type { ServicesConfig } from '../config.ts'
import { listed } from '../keys/checks/map-checks.ts'
import { checkInstanceCount } from '../keys/checks/parameter-checks.ts'
import { PARAMETERS, type ParameterName } from '../keys/key-table.ts'
import type { ServiceDescription } from '../model/description.ts'
import type { ParameterRule, ScalingPolicyName } from '../model/parameters.ts'
import { type JsonObject, ownValue, sortedCopy } from '../values/json.ts'
import { mergeDefaults } from './effective-description.ts'
import { findCpuLimitConflict } from './pod-parameters.ts'
import { chooseDefaultPolicy } from './scaling-choice.ts'

/** One validation problem. `parameter` is undefined if it involves several parameters. */
export interface DescriptionProblem {
  readonly parameter: ParameterName | undefined
  /** The message for the user, one sentence per line. */
  readonly message: string
}

/** Everything that is wrong with a description. */
export interface DescriptionProblems {
  readonly problems: readonly DescriptionProblem[]
  /** All messages, one sentence per line. */
  readonly friendlyMessage: string
}

export interface ValidationOptions {
  readonly config: ServicesConfig
  /** True for tokens, which may omit required parameters and may set `run-as-user: "*"`. */
  readonly missingRequiredAllowed: boolean
  /**
   * True if the description may be incomplete, because another token or a header may still set `ports`. Port indexes
   * are then not checked against the default number of ports.
   */
  readonly isPartial?: boolean
  /** The policy that applies if `scaling-policy` is not set. Defaults to the policy that a new token would get. */
  readonly defaultPolicy?: ScalingPolicyName | undefined
}

/**
 * Validates untrusted input and returns a description with only known parameters, and with maps and sets sorted. Limits
 * that involve several parameters are checked after defaults and profile are applied.
 *
 * @returns all problems at once, so that a user can fix them in one attempt
 */
export function validateDescription(
  input: JsonObject,
  options: ValidationOptions,
): Result<ServiceDescription, DescriptionProblems> {
  const { config, missingRequiredAllowed } = options
  const problems: DescriptionProblem[] = []
  const valid: Record<string, unknown> = {}
  for (const rule of PARAMETERS) {
    const value = ownValue(input, rule.name)
    if (value === undefined) continue
    const problem = rule.check(value, rule.name, config)
    if (problem === undefined) valid[rule.name] = normalise(rule.name, value)
    else problems.push({ parameter: rule.name, message: problem })
  }
  const profileProblem = findProfileProblem(valid, config)
  if (profileProblem !== undefined) problems.push(profileProblem)
  const description = valid as ServiceDescription
  const merged = mergeDefaults(description, config)
  if (!missingRequiredAllowed) problems.push(...findMissing(input, merged))
  const hasOpenPorts = options.isPartial === true && description.ports === undefined
  const compared = hasOpenPorts ? { ...merged, ports: Number.POSITIVE_INFINITY } : merged
  problems.push(...findZeroMinimum(description, merged, options))
  problems.push(...findExceeded(merged, config), ...findConflicts(compared, config))
  return problems.length === 0 ? ok(description) : err(describeProblems(problems))
}

/** Lists the required parameters that neither the description nor its profile sets. */
export function findMissingRequired(description: ServiceDescription, config: ServicesConfig): readonly ParameterName[] {
  return listMissing(mergeDefaults(description, config)).map(rule => rule.name)
}

/** Lists the missing required parameters. `cmd` is optional with an image, which may have its own command. */
function listMissing(merged: ServiceDescription): readonly ParameterRule[] {
  const isNeeded = ({ name, isRequired }: ParameterRule): boolean =>
    isRequired === true && (name !== 'cmd' || merged.image === undefined)
  return PARAMETERS.filter(rule => isNeeded(rule) && merged[rule.name] === undefined)
}

/** Formats problems as the lines of an error response. */
export function describeProblems(problems: readonly DescriptionProblem[]): DescriptionProblems {
  return { problems, friendlyMessage: problems.map(problem => problem.message).join('\n') }
}

function normalise(name: ParameterName, value: unknown): unknown {
  if (name === 'allowed-params') return [...new Set(value as string[])].sort()
  return sortedCopy(value)
}

function findProfileProblem(valid: JsonObject, config: ServicesConfig): DescriptionProblem | undefined {
  const profile = valid.profile
  if (typeof profile !== 'string' || Object.hasOwn(config.profiles, profile)) return undefined
  const names = Object.keys(config.profiles)
  const supported = names.length === 0 ? 'none' : [...names].sort().join(', ')
  return {
    parameter: 'profile',
    message: `Unsupported profile: ${listed([profile])}, supported profile(s) are ${supported}`,
  }
}

function findMissing(input: JsonObject, merged: ServiceDescription): DescriptionProblem[] {
  return listMissing(merged)
    .filter(rule => ownValue(input, rule.name) === undefined)
    .map(rule => ({
      parameter: rule.name,
      message: `${rule.check(undefined, rule.name)} It is required, but missing.`,
    }))
}

/** Reports `min-instances: 0` as a problem under the scaling policy `waiter`, which always keeps one instance. */
function findZeroMinimum(
  description: ServiceDescription,
  merged: ServiceDescription,
  { config, defaultPolicy }: ValidationOptions,
): DescriptionProblem[] {
  const parameter = 'min-instances'
  if (merged[parameter] !== 0) return []
  // Accept a minimum of 0 instances that is inherited from a profile or the cluster's defaults, unless `scaling-policy`
  // is set explicitly.
  if (description[parameter] === undefined && merged['scaling-policy'] === undefined) return []
  if ((merged['scaling-policy'] ?? defaultPolicy ?? chooseDefaultPolicy(description, config)) !== 'waiter') return []
  const hint = `${parameter} may be 0 if you set scaling-policy to adaptive or kpa.`
  return [{ parameter, message: `${checkInstanceCount(0, parameter)}\n${hint}` }]
}

function findExceeded(merged: ServiceDescription, config: ServicesConfig): DescriptionProblem[] {
  const numbers: string[] = []
  const texts: string[] = []
  for (const { name } of PARAMETERS) {
    const max = config.constraints[name]?.max
    const value = merged[name]
    if (max === undefined) continue
    if (typeof value === 'number' && value > max) numbers.push(`${name} is ${value} but the max allowed is ${max}`)
    if (typeof value === 'string' && value.length > max) texts.push(`${name} must be at most ${max} characters`)
  }
  const parts = [...numbers, ...texts]
  if (parts.length === 0) return []
  return [{ parameter: undefined, message: `The following fields exceed their allowed limits: ${parts.join(', ')}` }]
}

function findConflicts(merged: ServiceDescription, config: ServicesConfig): DescriptionProblem[] {
  const messages: string[] = []
  const min = merged['min-instances']
  const max = merged['max-instances']
  if (min !== undefined && max !== undefined && min > max) {
    messages.push(`min-instances (${min}) must be less than or equal to max-instances (${max})`)
  }
  if (merged['single-instance'] === true && max !== 1)
    messages.push(`single-instance needs max-instances 1, not ${max}`)
  messages.push(...findCheckConflicts(merged, 'health-check', 'health check'))
  messages.push(...findCheckConflicts(merged, 'liveness-check', 'liveness check'))
  for (const conflict of [
    findNamespaceConflict(merged, config),
    findCpuLimitConflict(merged),
    findFixedPortConflict(merged),
  ])
    if (conflict !== undefined) messages.push(conflict)
  return messages.map(message => ({ parameter: undefined, message }))
}

function findFixedPortConflict(merged: ServiceDescription): string | undefined {
  if (merged['fixed-port'] === undefined) return undefined
  if (merged.image !== undefined) return 'fixed-port is for processes. With an image, set env.PORT instead'
  if (merged['single-instance'] === true) return undefined
  return 'fixed-port needs single-instance: true, because two instances cannot listen on one port'
}

function findNamespaceConflict(merged: ServiceDescription, config: ServicesConfig): string | undefined {
  const { namespace, 'run-as-user': user } = merged
  if (namespace === undefined || namespace === '*' || namespace === user) return undefined
  if (user === '*') return 'Cannot use run-as-requester with a specific namespace'
  if (config.hasSharedNamespaces) return undefined
  return 'Service namespace must either be omitted or match the run-as-user.'
}

function findCheckConflicts(
  merged: ServiceDescription,
  kind: 'health-check' | 'liveness-check',
  words: string,
): string[] {
  const messages: string[] = []
  const portIndex = merged[`${kind}-port-index`] ?? merged['health-check-port-index'] ?? 0
  const ports = merged.ports ?? 1
  const isTwinSilent = kind === 'liveness-check' && merged['liveness-check-port-index'] === undefined
  if (portIndex >= ports && !isTwinSilent) {
    messages.push(`The ${words} port index (${portIndex}) must be smaller than ports (${ports})`)
  }
  const proto = merged[`${kind}-proto`]
  const backendProto = merged['backend-proto']
  if (proto != null && portIndex === 0 && proto !== backendProto) {
    messages.push(
      `The backend-proto (${backendProto}) and ${words} proto (${proto}) must match when ${kind}-port-index is zero`,
    )
  }
  if (merged[`${kind}-authentication`] === 'standard' && merged.authentication === 'disabled') {
    messages.push(`The ${words} authentication (standard) cannot be enabled when authentication (disabled) is disabled`)
  }
  return messages
}
