import { type EffectiveDescription, plannedSlotsOf } from '@waiter/services'
import { DEFAULT_KPA } from './policies/kpa.ts'
import type { KpaSettings, ScaleSpec } from './scaling-policy.ts'

/** Reads a service's scaling parameters; a stale service (all its references outdated) keeps one instance at least. */
export function scaleSpecOf(description: EffectiveDescription, options: { readonly isStale: boolean }): ScaleSpec {
  return {
    minInstances: options.isStale ? 1 : description['min-instances'],
    maxInstances: description['max-instances'],
    concurrencyLevel: plannedSlotsOf(description),
    scaleFactor: description['scale-factor'],
    scaleUpFactor: description['scale-up-factor'],
    scaleDownFactor: description['scale-down-factor'],
    jitterThreshold: description['jitter-threshold'],
    expiredInstanceRestartRate: description['expired-instance-restart-rate'],
    price: description.price,
    wear: description.wear,
    kpa: description['scaling-policy'] === 'kpa' ? kpaSettingsOf(description) : undefined,
  }
}

function kpaSettingsOf(description: EffectiveDescription): KpaSettings {
  return {
    metric: description['kpa-metric'] ?? DEFAULT_KPA.metric,
    target: description['kpa-target'] ?? DEFAULT_KPA.target,
    targetUtilizationPercentage:
      description['kpa-target-utilization-percentage'] ?? DEFAULT_KPA.targetUtilizationPercentage,
    windowSecs: description['kpa-window-secs'] ?? DEFAULT_KPA.windowSecs,
    panicWindowPercentage: description['kpa-panic-window-percentage'] ?? DEFAULT_KPA.panicWindowPercentage,
    panicThresholdPercentage: description['kpa-panic-threshold-percentage'] ?? DEFAULT_KPA.panicThresholdPercentage,
    maxScaleUpRate: description['kpa-max-scale-up-rate'] ?? DEFAULT_KPA.maxScaleUpRate,
    maxScaleDownRate: description['kpa-max-scale-down-rate'] ?? DEFAULT_KPA.maxScaleDownRate,
    scaleDownDelaySecs: description['kpa-scale-down-delay-secs'] ?? DEFAULT_KPA.scaleDownDelaySecs,
    scaleToZeroRetentionSecs: description['kpa-scale-to-zero-retention-secs'] ?? DEFAULT_KPA.scaleToZeroRetentionSecs,
    initialScale: description['kpa-initial-scale'] ?? DEFAULT_KPA.initialScale,
    activationScale: description['kpa-activation-scale'] ?? DEFAULT_KPA.activationScale,
    aggregation: description['kpa-metric-aggregation-algorithm'] ?? DEFAULT_KPA.aggregation,
  }
}
