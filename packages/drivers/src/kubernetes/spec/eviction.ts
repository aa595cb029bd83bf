import { computeStopGraceMs } from '@waiter/schedulers/driver'
import { APP_CONTAINER, type EffectiveDescription, isJsonObject, type JsonObject } from '@waiter/services'
import type { Container as ApiContainer } from '../api/objects.ts'

export const EVICTION_WAIT_SECS_DEFAULT = 30
/** The kubelet allows this long between SIGTERM and SIGKILL, even if a hook has used up the grace period. */
const KUBELET_GRACE_MS_MIN = 2_000
const SPREAD_WEIGHT = 100
/** Finds the time limit in a script of `renderWaitScript`. */
const LOOP_LIMIT = /^n=0; while \[ \$n -lt (\d+) \] && busy;/m

export interface EvictionOptions {
  /** How long the requests of an evicted pod may still run. With 0, pods get no hooks. */
  readonly evictionWaitSecs?: number
  /** True if the cluster refuses `sleep` hooks, as those before Kubernetes 1.30 do. */
  readonly lacksSleepHooks?: boolean
}

interface Container {
  readonly name: string
  readonly lifecycle?: JsonObject
}

/** A `preStop` hook of the kinds that Waiter adds, and the longest time that it takes. */
export interface WaitHook {
  readonly kind: 'loop' | 'sleep'
  readonly secs: number
}

/** The fields of a pod spec that this file reads or changes. */
export interface EvictablePod {
  readonly containers: readonly Container[]
  readonly terminationGracePeriodSeconds: number
  readonly affinity?: JsonObject
  readonly topologySpreadConstraints?: readonly unknown[]
}

/**
 * Gives a pod `preStop` hooks that hold back SIGTERM while requests finish, and adds that time to its grace period.
 * Native sidecars need no hook, because the kubelet stops them after the other containers. Decision 17 has the reasons.
 */
export function addEvictionHooks<Pod extends EvictablePod>(
  pod: Pod,
  { effective, port }: { readonly effective: EffectiveDescription; readonly port: number },
  { evictionWaitSecs = EVICTION_WAIT_SECS_DEFAULT, lacksSleepHooks }: EvictionOptions,
): Pod {
  // Only `cmd` proves that the image has a shell. Nothing is known about the images of sidecars.
  const usesShell = effective.cmd !== '' && (pod.containers.length === 1 || lacksSleepHooks)
  if (evictionWaitSecs === 0 || hasOwnHook(effective) || (!usesShell && lacksSleepHooks)) return pod
  // The loop ends with the requests, so it can wait longer. A longer `sleep` would delay every stop.
  const seconds = Math.max(evictionWaitSecs, usesShell ? effective['termination-grace-period-secs'] : 0)
  const preStop = usesShell
    ? { exec: { command: ['/bin/sh', '-c', renderWaitScript(port, seconds)] } }
    : { sleep: { seconds } }
  return {
    ...pod,
    containers: pod.containers.map(one =>
      usesShell && one.name !== APP_CONTAINER ? one : { ...one, lifecycle: { preStop, ...one.lifecycle } },
    ),
    terminationGracePeriodSeconds: pod.terminationGracePeriodSeconds + seconds,
  }
}

/**
 * Returns a script that ends when no connection to the port is open. Routers close each connection to a terminating pod
 * as soon as it is idle. The kernel's tables have the port in hex, and 01 means "established".
 */
export function renderWaitScript(port: number, seconds: number): string {
  const hex = port.toString(16).toUpperCase().padStart(4, '0')
  return [
    'busy() {',
    '  for table in /proc/net/tcp /proc/net/tcp6; do',
    '    [ -r $table ] || continue',
    `    while read -r _ own _ state _; do case $own/$state in *:${hex}/01) return 0 ;; esac; done < $table`,
    '  done',
    '  return 1',
    '}',
    `n=0; while [ $n -lt ${seconds} ] && busy; do sleep 1; n=$((n + 1)); done`,
  ].join('\n')
}

/** Reads the hook of a pod's container. Returns null if it has none, or one of another kind. */
export function readWaitHook(container: Pick<ApiContainer, 'lifecycle'> | undefined): WaitHook | null {
  const { sleep, exec } = container?.lifecycle?.preStop ?? {}
  if (sleep?.seconds) return { kind: 'sleep', secs: sleep.seconds }
  const [, limit] = LOOP_LIMIT.exec(exec?.command?.at(-1) ?? '') ?? []
  return limit === undefined ? null : { kind: 'loop', secs: Number(limit) }
}

/**
 * Returns the grace period with which Waiter deletes a pod that has no requests. The kubelet cannot skip a hook, and
 * counts its time towards the period. Even the loop may take all its time, because it also waits for clients such as
 * Prometheus. So a service that asks for time after SIGTERM gets a period that includes the whole hook.
 *
 * @param hook the hook of the service's container
 * @param graceMs the wanted time from SIGTERM to SIGKILL
 */
export function chooseStopGraceSecs(
  effective: EffectiveDescription,
  hook: WaitHook | null,
  graceMs: number = computeStopGraceMs(effective),
): number {
  // Never use a grace period of 0: Kubernetes would remove the pod object while the pod may still be running.
  const graceSecs = Math.max(1, Math.ceil(graceMs / 1000))
  if (hook === null || hasOwnHook(effective)) return graceSecs
  const isDefault = graceMs === computeStopGraceMs(effective)
  const askedMs = isDefault ? effective['termination-grace-period-secs'] * 1000 : graceMs
  if (hook.kind === 'loop') return isDefault && askedMs > KUBELET_GRACE_MS_MIN ? hook.secs + graceSecs : graceSecs
  return askedMs > KUBELET_GRACE_MS_MIN ? hook.secs + graceSecs : 1
}

/**
 * Makes the pods of a service prefer different nodes, unless the template says how to place them. A spread constraint
 * would turn off the cluster's default ones, which also spread pods over zones.
 */
export function spreadOverNodes<Pod extends EvictablePod>(pod: Pod, matchLabels: object): Pod {
  const { affinity = {}, topologySpreadConstraints } = pod
  if (topologySpreadConstraints !== undefined || 'podAffinity' in affinity || 'podAntiAffinity' in affinity) return pod
  const podAffinityTerm = { labelSelector: { matchLabels }, topologyKey: 'kubernetes.io/hostname' }
  const preferred = [{ weight: SPREAD_WEIGHT, podAffinityTerm }]
  return {
    ...pod,
    affinity: { ...affinity, podAntiAffinity: { preferredDuringSchedulingIgnoredDuringExecution: preferred } },
  }
}

/** Whether the template gives the service's container a `preStop` hook. A container can have only one. */
function hasOwnHook(effective: EffectiveDescription): boolean {
  const lifecycle = effective['pod-template']?.spec?.containers?.find(({ name }) => name === APP_CONTAINER)?.lifecycle
  return isJsonObject(lifecycle) && lifecycle.preStop !== undefined
}
