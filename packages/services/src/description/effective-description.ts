import type { ServicesConfig } from '../config.ts'
import { PARAMETERS } from '../keys/key-table.ts'
import type { EffectiveDescription, ServiceDescription } from '../model/description.ts'
import { compilePattern } from '../values/pattern.ts'

/** Parameters that may be changed for a live service, as validated by `validateOverrides`. */
export type ServiceOverrides = ServiceDescription

/**
 * Merges the defaults, the profile and the core description; later ones win. `env` and `metadata` merge key by key. A
 * maximum below the default minimum lowers that minimum.
 */
export function mergeDefaults(core: ServiceDescription, config: ServicesConfig): ServiceDescription {
  const profile = profileParameters(core.profile, config)
  const merged: ServiceDescription = {
    ...config.defaults,
    // A session cannot move later, so sessions are spread from the start.
    ...((core.affinity ?? profile.affinity) !== undefined && { 'load-balancing': 'round-robin' }),
    ...profile,
    ...(core['single-instance'] === true && { 'max-instances': 1 }),
    ...core,
    env: { ...config.defaults.env, ...profile.env, ...core.env },
    metadata: { ...config.defaults.metadata, ...profile.metadata, ...core.metadata },
  }
  const saidMin = core['min-instances'] ?? profile['min-instances']
  const max = merged['max-instances']
  if (saidMin !== undefined || max === undefined || max >= config.defaults['min-instances']) return merged
  return { ...merged, 'min-instances': Math.max(1, max) }
}

/**
 * Computes the description that the scheduler, scaler and router use. It takes a *validated* core description, adds
 * defaults, profile, inferred metric group and liveness checks, and applies the service's overrides last.
 */
export function computeEffectiveDescription(
  core: ServiceDescription,
  config: ServicesConfig,
  overrides: ServiceOverrides = {},
): EffectiveDescription {
  const merged = mergeDefaults(core, config)
  // A validated core has the required parameters, and the defaults have every other one.
  return {
    ...merged,
    // The command may be empty if the image has its own.
    cmd: merged.cmd ?? '',
    'metric-group': merged['metric-group'] ?? inferMetricGroup(merged.name, config),
    'liveness-check-authentication': merged['liveness-check-authentication'] ?? merged['health-check-authentication'],
    'liveness-check-interval-secs': merged['liveness-check-interval-secs'] ?? merged['health-check-interval-secs'],
    'liveness-check-max-consecutive-failures':
      merged['liveness-check-max-consecutive-failures'] ?? merged['health-check-max-consecutive-failures'],
    'liveness-check-port-index': merged['liveness-check-port-index'] ?? merged['health-check-port-index'],
    'liveness-check-proto':
      merged['liveness-check-proto'] === undefined ? merged['health-check-proto'] : merged['liveness-check-proto'],
    'liveness-check-url': merged['liveness-check-url'] ?? merged['health-check-url'],
    ...ignoreOwnFiles(merged.keep),
    ...overrides,
  } as EffectiveDescription
}

/** The files that a `release` line in `cmd` leaves beside the code. Each release needs its own, or its line is skipped. */
export const RELEASE_LINE_FILES: readonly string[] = ['.release-done', '.release-lock']

/** Release 0.4.0 advised keeping those files. No empty list results, because that has a meaning of its own. */
function ignoreOwnFiles(keep: readonly string[] = []): { readonly keep?: readonly string[] | undefined } {
  const others = keep.filter(path => !RELEASE_LINE_FILES.includes(path))
  return others.length === keep.length ? {} : { keep: others.length > 0 ? others : undefined }
}

const OTHER_METRIC_GROUP = 'other'

/** Returns the group of the first mapping whose pattern matches the whole name, or `other` if none does. */
function inferMetricGroup(name: string | undefined, config: ServicesConfig): string {
  if (name === undefined) return OTHER_METRIC_GROUP
  for (const mapping of config.metricGroupMappings) {
    const pattern = compilePattern(mapping.pattern)
    if (pattern.ok && pattern.value.matches(name)) return mapping.group
  }
  return OTHER_METRIC_GROUP
}

export function profileParameters(name: string | undefined, config: ServicesConfig): ServiceDescription {
  if (name === undefined || !Object.hasOwn(config.profiles, name)) return {}
  const defaults = config.profiles[name]!.defaults
  const parameters: Record<string, unknown> = {}
  for (const { name: parameter } of PARAMETERS) {
    if (Object.hasOwn(defaults, parameter)) parameters[parameter] = defaults[parameter]
  }
  // The cast is safe, because `validateServicesConfig` has checked the profile's values.
  return parameters as ServiceDescription
}
