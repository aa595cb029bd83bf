// The service parameters as types and defaults. keys/parameter-entries.ts declares them.
import type { NamesWith, ValuesOf } from '../keys/key-entry.ts'
import { defaultsOf, findKey, PARAMETERS, type ParameterName, type TokenKey } from '../keys/key-table.ts'
import type { PARAMETER_ENTRIES } from '../keys/parameter-entries.ts'

type Entries = typeof PARAMETER_ENTRIES

/** Every parameter of a service, under its wire name. */
export interface Parameters extends ValuesOf<Entries> {}
/** The parameters that every service must set. */
export interface RequiredParameters extends Pick<Parameters, NamesWith<Entries, 'isRequired'>> {}
/** Parameters with a default. */
export interface DefaultedParameters extends Pick<Parameters, NamesWith<Entries, 'default'>> {}
/** Parameters that a service may leave out. */
export interface OptionalParameters extends Omit<Parameters, keyof RequiredParameters | keyof DefaultedParameters> {}

/** Protocols that Waiter can speak to an instance. */
export type BackendProto = Parameters['backend-proto']
export type LoadBalancing = Parameters['load-balancing']
export type ScalingPolicyName = Parameters['scaling-policy']
export type ParameterRule = TokenKey<ParameterName>

/** The defaults of all parameters that have one. */
export const PARAMETER_DEFAULTS = defaultsOf(PARAMETERS) as unknown as DefaultedParameters

/** Returns the entry of a parameter, or undefined if no parameter has that name. */
export function findParameter(name: string): ParameterRule | undefined {
  const key = findKey(name)
  return key?.makesVersion ? (key as ParameterRule) : undefined
}
