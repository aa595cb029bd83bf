import type { StartError } from '@waiter/schedulers'
import type { Obstacle } from '@waiter/services'
import { adviseOnRegistry } from '../../images/pull-advice.ts'
import type { ContainerStatus, KubeEvent, Pod } from '../api/objects.ts'
import { RELEASE_CONTAINER } from '../spec/release-fields.ts'
import { adviseOnLimits, adviseOnQuota } from './limit-advice.ts'

const MESSAGE_CHARS_MAX = 1_000
const STOP_FIRST = 'set single-instance: true, so that an update stops the old version first.'
const OLD_VERSION_HAS_IT = `If the old version has it, ${STOP_FIRST}`
const VOLUME_IN_USE = `Only one pod can have the volume. ${OLD_VERSION_HAS_IT}`
const ROOM_IN_USE = `If the old version takes the room, ${STOP_FIRST}`

/** The sentences of advice that cannot help each kind of pod. */
const USELESS_ADVICE: Readonly<Record<PodKind, readonly string[]>> = {
  instance: [],
  'single-instance': [ROOM_IN_USE, OLD_VERSION_HAS_IT],
  task: [ROOM_IN_USE, OLD_VERSION_HAS_IT],
}
type PodKind = 'instance' | 'single-instance' | 'task'

/** Advice for users, by deployment error code. */
const ADVICE = {
  'image-pull-failed': 'Check the name and tag in image. A private registry needs imagePullSecrets in pod-template.',
  'pod-misconfigured': 'Create what is missing in the namespace, or correct the token.',
  'init-container-failed': 'Read the log of the init container with kubectl logs.',
  'sidecar-failed':
    'Read the log of that container with kubectl logs, and check its probes. If it needs more time, raise grace-period-secs.',
  'release-download-failed':
    'If the release is gone, deploy its folder again. Otherwise an administrator must check release-url and release-image in scheduler-config.kubernetes, and that pods may reach Waiter.',
  'quota-exceeded': ROOM_IN_USE as string,
  unschedulable: 'Check cpus, mem, gpus, node-selector and tolerations.',
} as const

/** Why a pod does not run. */
export interface Trouble {
  /** The message from Kubernetes, as `kubectl describe` shows it. */
  readonly message: string
  /** The word with which Kubernetes names the trouble, such as `ErrImagePull`. */
  readonly reason?: string
  /** The deployment error code. Null if the problem may be transient, in which case requests keep waiting. */
  readonly code: keyof typeof ADVICE | null
}

const NORMAL_WAITS: ReadonlySet<string> = new Set(['ContainerCreating', 'PodInitializing'])
/**
 * Maps container wait reasons to error codes. Crash loops are omitted, because the leader reports them from the failed
 * instances, with exit code and output.
 */
const CODE_OF_REASON: ReadonlyMap<string, Trouble['code']> = new Map([
  ['ErrImagePull', 'image-pull-failed'],
  ['ImagePullBackOff', 'image-pull-failed'],
  ['ErrImageNeverPull', 'image-pull-failed'],
  ['InvalidImageName', 'image-pull-failed'],
  ['CreateContainerConfigError', 'pod-misconfigured'],
  ['CreateContainerError', 'pod-misconfigured'],
  ['Init:CrashLoopBackOff', 'init-container-failed'],
  ['Unschedulable', 'unschedulable'],
])

export function readPodTrouble(status: Pod['status'] = {}): Trouble | null {
  const scheduled = status.conditions?.find(({ type }) => type === 'PodScheduled')
  if (scheduled?.status === 'False') return describe(scheduled.reason ?? 'Unschedulable', scheduled.message)
  const download = readDownloadTrouble(status.initContainerStatuses?.find(({ name }) => name === RELEASE_CONTAINER))
  if (download !== null) return download
  const init = findWaiting(status.initContainerStatuses)
  if (init?.reason === 'CrashLoopBackOff') return describe('Init:CrashLoopBackOff', init.message)
  const waiting = init ?? findWaiting(status.containerStatuses)
  return waiting?.reason === undefined ? null : describe(waiting.reason, waiting.message)
}

/** Explains why the init container that downloads a release has failed, or cannot get its image. */
function readDownloadTrouble(container: ContainerStatus | undefined): Trouble | null {
  const { state = {}, lastState = {} } = container ?? {}
  const code = 'release-download-failed'
  const { reason = '', message } = state.waiting ?? {}
  if (CODE_OF_REASON.get(reason) === 'image-pull-failed') return { ...describe(reason, message), code }
  // The last failure applies until a run has succeeded, so that the error does not come and go with each restart.
  const end = state.terminated ?? lastState.terminated
  if (end === undefined || end.exitCode === 0) return null
  const output = end.message?.trim().slice(-MESSAGE_CHARS_MAX)
  return { code, message: output || `The download of the release ended with ${end.reason ?? `code ${end.exitCode}`}` }
}

/** Describes a failed pod creation. Quota and service account errors appear only in a condition of the ReplicaSet. */
export function describeFailedCreate(message = ''): Trouble {
  const isRefused = /is (forbidden|invalid)|denied/.test(message)
  const code = message.includes('exceeded quota') ? 'quota-exceeded' : isRefused ? 'pod-misconfigured' : null
  return { ...describe('FailedCreate', message), code }
}

/**
 * Finds volume and network setup failures, which appear only in pod events. A warning applies until a newer event
 * follows.
 */
export function readEventTrouble(events: readonly KubeEvent[]): Trouble | null {
  const latest = events
    // Ignore kube-scheduler events. They can be written after the kubelet's first event, and would then hide its
    // warning.
    .filter(({ reason }) => reason !== 'Scheduled' && reason !== 'FailedScheduling')
    .sort((a, b) => Number(a.metadata.resourceVersion) - Number(b.metadata.resourceVersion))
    .at(-1)
  if (latest?.type !== 'Warning') return null
  const { reason = 'Warning', message = '' } = latest
  const isMissing = reason === 'FailedMount' && /(secret|configmap) "[^"]+" not found|non-existent/.test(message)
  return { ...describe(reason, message), code: isMissing ? 'pod-misconfigured' : null }
}

/** Whether a pod lacks capacity, which becomes available when other pods end or the cluster adds a node. */
export function isLackOfRoom(trouble: Trouble | null): boolean {
  return trouble?.code === 'unschedulable' || trouble?.code === 'quota-exceeded'
}

/** Whether a further node may end a trouble. Kubernetes does not say beforehand whether the cluster will add one. */
export function mayNeedNode({ code, message }: Trouble): boolean {
  return code === 'unschedulable' && !message.includes('ReadWriteOncePod')
}

export function toStartError({ code, message }: Trouble, kind: PodKind = 'instance'): StartError | null {
  if (code === null) return null
  const advise = code === 'image-pull-failed' ? adviseOnPull : code === 'unschedulable' ? adviseOnNodes : adviseOnLimits
  const general = code === 'quota-exceeded' ? `${adviseOnQuota(message)} ${ADVICE[code]}` : ADVICE[code]
  const advice = advise(message) ?? adviseOnSecurity(message) ?? general
  return {
    code,
    message,
    advice: USELESS_ADVICE[kind].reduce((text, useless) => text.replace(` ${useless}`, ''), advice),
  }
}

/** Describes a trouble for the status. Until it is an error, only a failed pull and a pod without a node have a name. */
export function toObstacle(
  { reason = '', message }: Trouble,
  error: StartError | null,
  kind: PodKind = 'instance',
): Obstacle {
  const code = CODE_OF_REASON.get(reason)
  const passing = code === 'image-pull-failed' || code === 'unschedulable' ? code : 'start-refused'
  // A ReadWriteOnce volume that another node has is no error, because it may be on its way.
  const ofVolume = message.includes('Multi-Attach') ? VOLUME_IN_USE : undefined
  // The wait for a node is long, so the status gives the advice before it ends.
  const advice = error === null && code === 'unschedulable' ? toStartError({ code, message }, kind)?.advice : ofVolume
  return { cause: error?.code ?? passing, message, ...(advice !== undefined && { advice }) }
}

/** Keeps the reason of a failed pull during the back-off, in which older kubelets name only the image. */
export function keepPullReason(before: Trouble | null | undefined, after: Trouble | null): Trouble | null {
  return after?.reason === 'ImagePullBackOff' && before?.reason === 'ErrImagePull' ? before : after
}

function findWaiting(containers: readonly ContainerStatus[] = []) {
  return containers
    .map(({ state }) => state?.waiting)
    .find(one => one?.reason !== undefined && !NORMAL_WAITS.has(one.reason))
}

function describe(reason: string, text = ''): Trouble {
  const message = text === '' ? reason : `${reason}: ${text.slice(0, MESSAGE_CHARS_MAX)}`
  return { message, reason, code: CODE_OF_REASON.get(reason) ?? null }
}

/** Returns advice on a failed pull whose cause is not the image's name or tag. Returns undefined for any other. */
function adviseOnPull(message: string): string | undefined {
  const advice = adviseOnRegistry(message, 'node')
  if (advice !== undefined || !message.includes('@sha256:')) return advice
  return 'A version keeps the digest that it first ran. If the registry no longer has it, change version to run what the tag names now. A private registry needs imagePullSecrets in pod-template.'
}

/** Whether the kubelet has refused a container because its user is root, or is given by a name. */
export function mayRunAsRoot(message = ''): boolean {
  return message.includes('container has runAsNonRoot and image')
}

function adviseOnSecurity(message: string): string | undefined {
  if (mayRunAsRoot(message))
    return 'Pods must not run as root here. Give the image a numeric USER, or set spec.securityContext.runAsUser in pod-template.'
  if (message.includes('any security context constraint'))
    return "OpenShift assigns user and group ids itself. Remove runAsUser and fsGroup from pod-template. An administrator must also set the chart's value assignedIds, or scheduler-config.kubernetes.assigned-ids."
  return message.includes('violates PodSecurity')
    ? "Change these fields in pod-template, or ask for another Pod Security Standard in the namespace's labels."
    : undefined
}

/** Names the parameters that the kube-scheduler's message points to. Returns undefined if it points to none. */
function adviseOnNodes(message: string): string | undefined {
  if (message.includes('ReadWriteOncePod')) return VOLUME_IN_USE
  const lacking = [
    message.includes('Insufficient cpu') && 'cpus',
    message.includes('Insufficient memory') && 'mem',
    /Insufficient \S+\/gpu/.test(message) && 'gpus',
  ].filter(Boolean)
  // A node that lacks a resource has passed the selector and the taints, so these are not the cause.
  if (lacking.length > 0) return `Lower ${lacking.join(' and ')}, stop other services, or add nodes. ${ROOM_IN_USE}`
  if (!message.includes('node affinity/selector') || message.includes('Too many pods')) return undefined
  const taints = message.includes('taint') ? ' A node with a taint also needs tolerations.' : ''
  return `Make node-selector, or the affinity in pod-template, match a node (kubectl get nodes --show-labels).${taints}`
}
