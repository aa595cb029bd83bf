import type { InstanceId, Millis, ServiceId } from '@waiter/base'
import { APP_CONTAINER } from '@waiter/services'
import type { ContainerEnd, ContainerStatus, Pod } from '../api/objects.ts'
import { readWaitHook, type WaitHook } from '../spec/eviction.ts'
import { ANNOTATIONS, HOLD_GATE, instanceIdOf, LABELS } from '../spec/names.ts'
import { readPin } from '../spec/pinned-images.ts'
import { listSizedContainers, type SizedContainer } from '../spec/standby-requests.ts'
import { readShrinkage, type Shrinkage } from './read-standby.ts'
import { readSidecarTrouble } from './sidecars.ts'
import { readPodTrouble, type Trouble } from './trouble.ts'

/** One run of the pod's container, which is one instance. */
export interface Run {
  /** The container's restart count when this instance started. Each restart of the container is a new instance. */
  readonly restarts: number
  readonly instanceId: InstanceId
  readonly startedAtMs: Millis
  /** How the run ended, or null while it is running. */
  readonly end: RunEnd | null
}

export interface RunEnd {
  readonly atMs: Millis
  readonly exitCode: number
  readonly isOutOfMemory: boolean
  /** The container's last output lines, if it failed. */
  readonly output: string
}

/** The fields of a pod that Waiter keeps. */
export interface PodFacts {
  readonly name: string
  readonly namespace: string
  readonly uid: string
  readonly ownerUid: string | undefined
  readonly serviceId: ServiceId
  /** The value of the label by which the pods of a `single-instance` token exclude each other. */
  readonly singleInstance: string | undefined
  readonly ip: string | null
  readonly node: string | null
  /** True if the controller created the pod during a scale-down. It will never be scheduled. */
  readonly isHeld: boolean
  readonly isTerminating: boolean
  /** The grace period of the pod's deletion, or else the one that Kubernetes would give it. */
  readonly graceSecs: number
  /** The `preStop` hook of the service's container. */
  readonly waitHook: WaitHook | null
  /** True if the pod's containers will not start again, for example after an eviction. */
  readonly isFinished: boolean
  /** Why Kubernetes is terminating the pod, such as eviction, preemption or a node drain. */
  readonly disruption: string | null
  /** Kubernetes has lost contact with the pod's node. */
  readonly isNodeLost: boolean
  /** Set if Waiter has marked the pod for removal. */
  readonly stopReason: string | null
  /** Which instance of this pod passed Waiter's health check, and when. Null if none has been recorded on the pod. */
  readonly healthy: { readonly instanceId: InstanceId; readonly atMs: Millis } | null
  /** The revision of the token's secrets with which the pod was created. Null if it has none. */
  readonly secretsRevision: number | null
  /** The current run and the previous one. Empty until the container has started. */
  readonly runs: readonly Run[]
  readonly trouble: Trouble | null
  /** Why another container is not ready while the service's own one runs. */
  readonly sidecarTrouble: Trouble | null
  readonly containers: readonly SizedContainer[]
  readonly isGuaranteed: boolean
  readonly shrinkage: Shrinkage | null
  /** By container name: its image, and that image with the digest that it runs, if that is known and can be pulled. */
  readonly images: ReadonlyMap<string, { readonly image: string; readonly pin: string | null }>
}

/** Extracts the fields that Waiter needs from a pod. Returns undefined if the pod belongs to no service. */
export function readPod(pod: Pod): PodFacts | undefined {
  const { metadata, spec, status } = pod
  const annotations = metadata.annotations ?? {}
  const serviceId = annotations[ANNOTATIONS.serviceId]
  if (serviceId === undefined) return undefined
  const container = status?.containerStatuses?.find(({ name }) => name === APP_CONTAINER)
  return {
    name: metadata.name,
    namespace: metadata.namespace ?? '',
    uid: metadata.uid,
    ownerUid: metadata.ownerReferences?.find(({ controller }) => controller)?.uid,
    serviceId,
    singleInstance: metadata.labels?.[LABELS.singleInstance],
    ip: status?.podIP || null,
    node: spec?.nodeName ?? null,
    isHeld: spec?.schedulingGates?.some(({ name }) => name === HOLD_GATE) ?? false,
    isTerminating: metadata.deletionTimestamp !== undefined,
    graceSecs: metadata.deletionGracePeriodSeconds ?? spec?.terminationGracePeriodSeconds ?? 0,
    waitHook: readWaitHook(spec?.containers?.find(({ name }) => name === APP_CONTAINER)),
    isFinished: status?.phase === 'Failed' || status?.phase === 'Succeeded',
    disruption: readDisruption(status),
    isNodeLost: isNodeLost(status),
    stopReason: annotations[ANNOTATIONS.stopReason] ?? null,
    healthy: readHealthy(annotations[ANNOTATIONS.healthy]),
    secretsRevision: Number(annotations[ANNOTATIONS.secretsRevision]) || null,
    runs: container === undefined ? [] : readRuns(container, serviceId, metadata.name),
    trouble: readPodTrouble(status),
    sidecarTrouble: container?.state?.running === undefined ? null : readSidecarTrouble(pod),
    containers: listSizedContainers(spec),
    isGuaranteed: status?.qosClass === 'Guaranteed',
    shrinkage: readShrinkage(pod),
    images: readImages(pod),
  }
}

function readImages({ spec, status }: Pod): PodFacts['images'] {
  const statuses = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])]
  return new Map(
    [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])].map(container => {
      const imageId = statuses.find(({ name }) => name === container.name)?.imageID
      return [container.name, { image: container.image ?? '', pin: readPin(container, imageId) }]
    }),
  )
}

/**
 * Whether the pod's node is NotReady, inferred from the pod so that Waiter needs no permission to read nodes. On a lost
 * node, the node controller sets `Ready` to false but leaves `ContainersReady` true. The kubelet changes both together,
 * unless a readiness gate is closed.
 */
function isNodeLost({ conditions = [] }: Pod['status'] = {}): boolean {
  const ready = conditions.find(({ type }) => type === 'Ready')
  if (ready === undefined || ready.status === 'True' || ready.reason === 'ReadinessGatesNotReady') return false
  return conditions.some(({ type, status }) => type === 'ContainersReady' && status === 'True')
}

/** Renders the annotation that records, for later leaders, when an instance first passed a health check. */
export function renderHealthy(instanceId: InstanceId, atMs: Millis): string {
  return `${Math.floor(atMs)} ${instanceId}`
}

function readHealthy(text = ''): PodFacts['healthy'] {
  const found = /^(\d{1,15}) (.+)$/.exec(text)
  return found === null ? null : { instanceId: String(found[2]), atMs: Number(found[1]) }
}

/** Returns the container's runs, newest last. While it waits to restart, `lastState` describes its latest run. */
function readRuns(container: ContainerStatus, serviceId: ServiceId, podName: string): readonly Run[] {
  const { state = {}, lastState = {}, restartCount = 0 } = container
  const hasBegun = state.running !== undefined || state.terminated !== undefined
  const runs: Run[] = []
  const add = (restarts: number, startedAt: string | null | undefined, end: RunEnd | null): void => {
    if (restarts < 0) return
    const instanceId = instanceIdOf(serviceId, podName, restarts)
    runs.push({ restarts, instanceId, startedAtMs: readTime(startedAt) ?? end?.atMs ?? 0, end })
  }
  if (lastState.terminated !== undefined)
    add(hasBegun ? restartCount - 1 : restartCount, lastState.terminated.startedAt, readEnd(lastState.terminated))
  if (state.terminated !== undefined) add(restartCount, state.terminated.startedAt, readEnd(state.terminated))
  if (state.running !== undefined) add(restartCount, state.running.startedAt, null)
  return runs
}

function readEnd({ exitCode, reason, message, finishedAt }: ContainerEnd): RunEnd {
  return {
    atMs: readTime(finishedAt) ?? 0,
    exitCode,
    isOutOfMemory: reason === 'OOMKilled',
    output: message ?? '',
  }
}

/** Parses a timestamp. The Unix epoch counts as missing: Kubernetes reports it for a container that failed to start. */
function readTime(text: string | null | undefined): Millis | undefined {
  return Date.parse(text ?? '') || undefined
}

function readDisruption(status: Pod['status'] = {}): string | null {
  const condition = status.conditions?.find(one => one.type === 'DisruptionTarget' && one.status === 'True')
  const { reason, message = '' } = status.reason === undefined ? (condition ?? {}) : status
  return reason === undefined ? null : `${reason}: ${message}`
}
