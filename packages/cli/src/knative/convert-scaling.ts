import { type JsonObject, type ParameterName, TUNED_LEVEL } from '@waiter/services'
import type { Fields } from './fields.ts'

const PREFIX = 'autoscaling.knative.dev/'
/** Knative's concurrency target for a service without its own limit. */
const CONCURRENCY_DEFAULT = 100
const IDLE_SECS_DEFAULT = 1_800
const BY_REQUESTS = 'Waiter scales by requests, not by CPU, memory or custom metrics'

/** Annotations that tune Knative's autoscaler. */
const TUNING: readonly (readonly [
  annotation: string,
  kind: 'number' | 'seconds' | 'text',
  parameter: ParameterName,
])[] = [
  ['activation-scale', 'number', 'kpa-activation-scale'],
  ['initial-scale', 'number', 'kpa-initial-scale'],
  ['metric', 'text', 'kpa-metric'],
  ['metric-aggregation-algorithm', 'text', 'kpa-metric-aggregation-algorithm'],
  ['panic-threshold-percentage', 'number', 'kpa-panic-threshold-percentage'],
  ['panic-window-percentage', 'number', 'kpa-panic-window-percentage'],
  ['scale-down-delay', 'seconds', 'kpa-scale-down-delay-secs'],
  ['scale-to-zero-pod-retention-period', 'seconds', 'kpa-scale-to-zero-retention-secs'],
  ['target', 'number', 'kpa-target'],
  ['target-utilization-percentage', 'number', 'kpa-target-utilization-percentage'],
  ['window', 'seconds', 'kpa-window-secs'],
]

/** Converts the concurrency and instance count settings. */
export function convertScaling(
  annotations: Fields,
  spec: Fields,
  { isObject, isTuned }: { readonly isObject: boolean; readonly isTuned: boolean },
): JsonObject {
  if (!/^kpa\./.test(annotations.text(`${PREFIX}class`) ?? 'kpa.')) annotations.note([`${PREFIX}class`], BY_REQUESTS)
  const min = annotations.number(`${PREFIX}min-scale`) ?? annotations.number(`${PREFIX}minScale`) ?? 0
  const max = annotations.number(`${PREFIX}max-scale`) ?? annotations.number(`${PREFIX}maxScale`) ?? 0
  annotations.skip(`${PREFIX}minScale`, `${PREFIX}maxScale`)
  const tuning = readTuning(annotations)
  // An object with `min-instances` is always on by itself.
  if (min > 0 && !isObject)
    annotations.note(
      [annotations.has(`${PREFIX}minScale`) ? `${PREFIX}minScale` : `${PREFIX}min-scale`],
      'the instances start with the first request; add `always-on: true` to start them when you write the token',
    )
  const bounds = {
    ...(min > 0 ? { 'min-instances': min, 'idle-timeout-mins': 0 } : {}),
    ...(max > 0 ? { 'max-instances': max } : {}),
  }
  if (isTuned) return { ...convertToAutoTune(annotations, spec, tuning), ...bounds }
  for (const [annotation, kind, parameter] of TUNING)
    if (min === 0 && kind === 'seconds' && Number(tuning.get(parameter)) > IDLE_SECS_DEFAULT)
      annotations.note([PREFIX + annotation], 'raise `idle-timeout-mins`, or the service stops after 30 idle minutes')
  const target = tuning.get('kpa-metric') === 'rps' ? undefined : tuning.get('kpa-target')
  return {
    'concurrency-level': concurrencyOf(spec, Number(target ?? CONCURRENCY_DEFAULT)),
    ...bounds,
    'scaling-policy': 'kpa',
    ...Object.fromEntries(tuning),
  }
}

/** Keeps `containerConcurrency`, because the application may be unable to serve more requests at once. */
function convertToAutoTune(annotations: Fields, spec: Fields, tuning: ReadonlyMap<ParameterName, unknown>): JsonObject {
  for (const [annotation, , parameter] of TUNING)
    if (tuning.has(parameter))
      annotations.remark([PREFIX + annotation], "it is left out, because --auto-tune replaces Knative's autoscaler")
  const limit = spec.number('containerConcurrency') ?? 0
  return { 'auto-tune': true, 'concurrency-level': limit > 0 ? limit : TUNED_LEVEL, 'scaling-policy': 'adaptive' }
}

function readTuning(annotations: Fields): ReadonlyMap<ParameterName, string | number> {
  const tuning = new Map<ParameterName, string | number>()
  for (const [annotation, kind, parameter] of TUNING) {
    const value = annotations[kind](PREFIX + annotation)
    // Leave the parameter unset if the annotation is 0. For every annotation that allows 0, it selects Waiter's
    // default.
    if (value !== undefined && value !== 0) tuning.set(parameter, value)
  }
  const metric = tuning.get('kpa-metric') ?? 'concurrency'
  if (metric !== 'concurrency' && metric !== 'rps') {
    annotations.note([`${PREFIX}metric`], BY_REQUESTS)
    tuning.delete('kpa-metric')
    tuning.delete('kpa-target')
  }
  const utilization = Number(tuning.get('kpa-target-utilization-percentage'))
  if (utilization <= 1) tuning.set('kpa-target-utilization-percentage', Math.round(utilization * 100))
  return tuning
}

function concurrencyOf(spec: Fields, target: number): number {
  const limit = spec.number('containerConcurrency') ?? 0
  if (limit > 0) return limit
  spec.remark(
    ['containerConcurrency'],
    `0 is no limit, and Waiter needs one: it is ${CONCURRENCY_DEFAULT}, or the target that Knative aims at`,
  )
  return Math.max(1, Math.round(target))
}
