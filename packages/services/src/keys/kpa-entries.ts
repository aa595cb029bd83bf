import { integerBetween, numberBetween, numberWhere, oneOf, type TypedCheck } from '../values/value-checks.ts'
import type { ParameterEntry } from './key-entry.ts'

const checkRate = numberWhere(value => value > 1, 'a number greater than 1')

/** The settings of the scaling policy `kpa`. They have the names and ranges of Knative's annotations. */
export const KPA_ENTRIES = {
  'kpa-activation-scale': setting(integerBetween(1, 2000), 'the fewest instances while there is load. Default: 1.'),
  'kpa-initial-scale': setting(integerBetween(1, 2000), 'how many instances a new service starts. Default: 1.'),
  'kpa-max-scale-down-rate': setting(checkRate, 'one decision divides the instances by at most this. Default: 2.'),
  'kpa-max-scale-up-rate': setting(checkRate, 'one decision multiplies the instances by at most this. Default: 1000.'),
  'kpa-metric': {
    ...setting(oneOf(['concurrency', 'rps']), '`concurrency` (the default) or `rps`, requests per second.'),
    isTextHeader: true,
  },
  'kpa-metric-aggregation-algorithm': {
    ...setting(
      oneOf(['linear', 'weighted-exponential']),
      'how a window is averaged: `linear` (the default) or `weighted-exponential`.',
    ),
    isTextHeader: true,
  },
  'kpa-panic-threshold-percentage': setting(
    numberBetween(110, 1000),
    'panic begins when the load is this percentage of the target. Default: 200.',
  ),
  'kpa-panic-window-percentage': setting(
    numberBetween(1, 100),
    'the panic window as a percentage of the stable window. Default: 10.',
  ),
  'kpa-scale-down-delay-secs': setting(
    integerBetween(0, 3600),
    'how long the load must be lower before instances stop. Default: 0.',
  ),
  'kpa-scale-to-zero-retention-secs': setting(
    integerBetween(0, 3600),
    'how much longer the last instance stays. Default: 0.',
  ),
  'kpa-target': setting(
    numberBetween(0.01, 1_000_000),
    'the metric of a full instance. Default: `concurrency-level`, or 200 for `rps`.',
  ),
  'kpa-target-utilization-percentage': setting(
    numberBetween(1, 100),
    'the percentage of `kpa-target` to aim at. Default: 70.',
  ),
  'kpa-window-secs': setting(integerBetween(6, 3600), 'the stable window. Default: 60.'),
} satisfies Record<string, ParameterEntry>

function setting<Value>(check: TypedCheck<Value>, about: string) {
  return { since: '0.2.0', isOverridable: true, check, about: `With \`kpa\`: ${about}` } as const
}
