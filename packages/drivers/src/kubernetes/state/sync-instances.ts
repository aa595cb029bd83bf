import type { Clock } from '@waiter/base'
import {
  describeExit,
  type Ending,
  type InstanceFacts,
  type InstanceHooks,
  type Inventory,
  judgeCrash,
} from '@waiter/schedulers/driver'
import { APP_CONTAINER, containerPortsOf, SECRETS_REVISION_FIELD, type ServiceDefinition } from '@waiter/services'
import { sumMemoryMb } from '../spec/standby-requests.ts'
import type { Times } from '../times.ts'
import { isActive, isRemoved, type KubeService, owns, type PodEntry } from './kube-service.ts'
import { runsOtherImage } from './pinning.ts'
import type { PodFacts, Run } from './read-pod.ts'
import { judgeSidecar } from './sidecars.ts'

export interface InstanceContext {
  readonly inventory: Inventory
  readonly hooks: InstanceHooks
  readonly clock: Clock
  readonly times: Times
  /** The name of the cluster among Waiter's platforms. */
  readonly platform: string
}

/** Reports the runs of a pod's container as instances. Each restart is a new instance. */
export function syncInstances(service: KubeService, entry: PodEntry, context: InstanceContext): void {
  const { inventory, hooks, clock } = context
  const { definition } = service
  const pod = entry.facts
  if (definition === undefined) return
  // A terminating pod is still Running and Ready for a while, but it must get no more requests.
  if (!isActive(pod) || !owns(service, pod) || isRemoved(service, pod)) {
    entry.instance?.end(describePodEnd(service, pod))
    return
  }
  entry.sidecar = followSidecar(entry, definition, clock.nowMs())
  for (const run of pod.runs) {
    if (run.restarts < entry.endedBelow) continue
    if (entry.instance?.record.instanceId !== run.instanceId) {
      entry.instance?.end({ state: 'failed', message: 'The container was restarted' })
      entry.instance = undefined
    }
    const facts = describeRun(pod, run, definition)
    if (run.end !== null) {
      noteCrash(service, entry, context)
      if (entry.instance === undefined) inventory.addEnded(facts, describeExit(run.end, facts.healthyAtMs !== null))
      else entry.instance.exit(run.end)
      entry.instance = undefined
      entry.endedBelow = run.restarts + 1
    } else if (pod.ip !== null) {
      entry.endedBelow = run.restarts
      const { trouble } = entry.sidecar ?? {}
      const mayServe = trouble === undefined && isWanted(service, pod, facts)
      if (mayServe) entry.instance ??= inventory.addRunning(facts, hooks)
      entry.instance?.setHostContact(pod.isNodeLost ? 'lost' : undefined, { isRemovable: true })
      syncStandby(service, entry, context)
      entry.instance?.setReady(trouble === undefined)
      if (trouble?.code) entry.instance?.end({ state: 'failed', message: trouble.message })
    }
  }
}

function noteCrash(service: KubeService, entry: PodEntry, { inventory, clock }: InstanceContext): void {
  const healthyAtMs = entry.instance?.record.healthyAtMs ?? null
  const { isSpared, spareRestarts } = judgeCrash(service.spareRestarts, {
    healthyMs: healthyAtMs === null ? null : clock.wallMs() - healthyAtMs,
    unusedMs: inventory.unusedMs(service.id),
  })
  service.spareRestarts = spareRestarts
  entry.isSpared = isSpared
}

function isWanted(service: KubeService, pod: PodFacts, { instanceId, healthyAtMs }: InstanceFacts): boolean {
  const standby = pod.shrinkage?.standby
  // Kubernetes replaces an instance that ends on standby, but nothing needs the replacement.
  if (service.onStandby?.hasEnded || (standby && standby.instanceId !== instanceId)) return false
  return healthyAtMs !== null || !runsOtherImage(service, pod)
}

/** Reports whether the pod's instance is on standby, and has it replaced if it does not get its requests back in time. */
function syncStandby(service: KubeService, entry: PodEntry, { clock, times, platform }: InstanceContext): void {
  const { instance, facts } = entry
  const { shrinkage } = facts
  if (instance === undefined || instance.hasEnded) return
  const place = platform === 'kubernetes' ? `node ${facts.node}` : `node ${facts.node} of ${platform}`
  const note = shrinkage?.standby?.note
  instance.setStandby(note && { note, place, memMb: sumMemoryMb(shrinkage.full), reservesCpus: true })
  // A removal lowers the replica count itself. It annotates the pod first, which leads here.
  if (note !== undefined && !service.pendingRemovals.has(facts.uid)) service.onStandby = instance
  else if (service.onStandby === instance) service.onStandby = undefined
  const isShort = shrinkage?.standby === null && !(shrinkage.isRequested && shrinkage.isGranted)
  entry.shortSinceMs = isShort ? (entry.shortSinceMs ?? clock.nowMs()) : undefined
  instance.setHostDrains(entry.shortSinceMs !== undefined && clock.nowMs() >= entry.shortSinceMs + times.restoreMs)
}

function followSidecar(
  { facts, sidecar }: PodEntry,
  { effective }: ServiceDefinition,
  nowMs: number,
): PodEntry['sidecar'] {
  if (facts.sidecarTrouble === null) return undefined
  const sinceMs = sidecar?.sinceMs ?? nowMs
  return { sinceMs, trouble: judgeSidecar(facts.sidecarTrouble, nowMs - sinceMs, effective['grace-period-secs']) }
}

export function describePodEnd(service: KubeService, pod: PodFacts): Ending {
  if (service.isDeleting) return { state: 'killed', message: 'The service was deleted' }
  if (isRemoved(service, pod) || service.pendingRemovals.has(pod.uid))
    return { state: 'killed', message: pod.stopReason ?? 'The pod was removed' }
  if (pod.isFinished && !pod.isTerminating) return { state: 'failed', message: pod.disruption ?? 'The pod has failed' }
  return { state: 'killed', message: pod.disruption ?? 'The pod was deleted' }
}

function describeRun(
  pod: PodFacts,
  { instanceId, startedAtMs, restarts }: Run,
  definition: ServiceDefinition,
): InstanceFacts {
  const app = pod.images.get(APP_CONTAINER)
  const [port = 0, ...extraPorts] = containerPortsOf(definition)
  return {
    serviceId: pod.serviceId,
    instanceId,
    host: pod.ip ?? '',
    port,
    extraPorts,
    startedAtMs,
    healthyAtMs: pod.healthy?.instanceId === instanceId ? pod.healthy.atMs : null,
    extra: {
      'k8s/namespace': pod.namespace,
      'k8s/pod-name': pod.name,
      'k8s/node-name': pod.node,
      'k8s/image': app?.pin ?? app?.image ?? null,
      'k8s/restart-count': restarts,
      ...(pod.secretsRevision !== null && { [SECRETS_REVISION_FIELD]: pod.secretsRevision }),
    },
  }
}
