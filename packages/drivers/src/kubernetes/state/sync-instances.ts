import type { Clock } from '@waiter/base'
import {
  describeExit,
  type Ending,
  type InstanceFacts,
  type InstanceHooks,
  type Inventory,
} from '@waiter/schedulers/driver'
import { APP_CONTAINER, containerPortsOf, SECRETS_REVISION_FIELD, type ServiceDefinition } from '@waiter/services'
import { isActive, isRemoved, type KubeService, owns, type PodEntry } from './kube-service.ts'
import { runsOtherImage } from './pinning.ts'
import type { PodFacts, Run } from './read-pod.ts'
import { judgeSidecar } from './sidecars.ts'

export interface InstanceContext {
  readonly inventory: Inventory
  readonly hooks: InstanceHooks
  readonly clock: Clock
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
      if (entry.instance === undefined) inventory.addEnded(facts, describeExit(run.end, facts.healthyAtMs !== null))
      else entry.instance.exit(run.end)
      entry.instance = undefined
      entry.endedBelow = run.restarts + 1
    } else if (pod.ip !== null) {
      entry.endedBelow = run.restarts
      const { trouble } = entry.sidecar ?? {}
      const mayServe = trouble === undefined && (facts.healthyAtMs !== null || !runsOtherImage(service, pod))
      if (mayServe) entry.instance ??= inventory.addRunning(facts, hooks)
      entry.instance?.setHostContact(pod.isNodeLost ? 'lost' : undefined, { isRemovable: true })
      entry.instance?.setReady(trouble === undefined)
      if (trouble?.code) entry.instance?.end({ state: 'failed', message: trouble.message })
    }
  }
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
