import type { ServicesConfig } from '../config.ts'
import { chooseDeployedDefaults, IMAGE_SERVER_DEFAULTS } from '../description/deployed-defaults.ts'
import { hasWaiterSetting, operatorsDefaults, TUNED_LEVEL } from '../description/scaling-choice.ts'
import type { ParameterName } from '../keys/key-table.ts'
import { findMemberLacking, type MemberRelease } from '../keys/releases.ts'
import type { JsonObject } from '../values/json.ts'

export interface DefaultsContext {
  readonly config: ServicesConfig
  readonly members: readonly MemberRelease[]
  /** The setting `object-auto-tune`, by which a leader of 0.6.0 goes. */
  readonly tunesObjects?: boolean | undefined
}

export interface ObjectDefaults {
  /** The defaults with which a token is written now. */
  readonly next: JsonObject
  /** All defaults with which some release may have written the token of this spec. Such a token stays as it is. */
  readonly possible: readonly JsonObject[]
}

/**
 * Chooses the defaults that an object shares with `waiter deploy`. A leader of 0.6.0 would write the token again with its
 * own, and so replace the pods. Its defaults therefore apply until all members are upgraded.
 */
export function chooseObjectDefaults(spec: JsonObject, context: DefaultsContext): ObjectDefaults {
  const { config, members, tunesObjects } = context
  const present = choosePresentDefaults(spec, config)
  const tuning = chooseFormerTuning(spec, config)
  const former = tunesObjects ? tuning : {}
  return { next: findMemberLacking(members, '0.7.0') ? former : present, possible: [present, tuning, {}] }
}

function choosePresentDefaults(spec: JsonObject, config: ServicesConfig): JsonObject {
  const operators = operatorsDefaults(config)
  const defaults = {
    ...IMAGE_SERVER_DEFAULTS,
    ...chooseDeployedDefaults({ ...operators, ...spec }),
    ...(spec['data-directory'] === true && { 'single-instance': true }),
  }
  // A default neither overrules the operator, nor makes a spec break the cluster's constraints.
  const fitted = Object.entries(defaults).map(([key, value]) => {
    const max = config.constraints[key as ParameterName]?.max ?? Number.POSITIVE_INFINITY
    return [key, typeof value === 'number' ? (operators[key] ?? Math.min(value, max)) : value]
  })
  return Object.fromEntries(fitted)
}

/** Returns the keys that `object-auto-tune` added in 0.6.0. */
function chooseFormerTuning(spec: JsonObject, config: ServicesConfig): JsonObject {
  if (spec['auto-tune'] !== undefined || spec['concurrency-level'] !== undefined) return {}
  const chosen = { ...operatorsDefaults(config), ...spec }
  const isAdaptive = (chosen['scaling-policy'] ?? (hasWaiterSetting(chosen) ? 'waiter' : 'adaptive')) === 'adaptive'
  return isAdaptive && chosen.affinity === undefined ? { 'auto-tune': true, 'concurrency-level': TUNED_LEVEL } : {}
}
