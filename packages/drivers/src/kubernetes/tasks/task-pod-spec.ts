import { randomBytes } from 'node:crypto'
import { APPROVAL_FILE, isObjectTask, TASK_MS_MAX } from '@waiter/applications'
import { computeStopGraceMs } from '@waiter/schedulers/driver'
import {
  APP_CONTAINER,
  type EffectiveDescription,
  isFollowed,
  type ServiceDefinition,
  type TaskOrder,
} from '@waiter/services'
import type { LimitRange, PodSpec } from '../api/objects.ts'
import type { ObjectName } from '../api/paths.ts'
import { fitOwnContainers } from '../spec/fit-limit-ranges.ts'
import { LABELS, labelValue } from '../spec/names.ts'
import { pinImages } from '../spec/pinned-images.ts'
import { createPodSpec, escapeDollars, type TokenSecret } from '../spec/pod-spec.ts'
import { createOwnContainer, KEEPER_CONTAINER, RELEASE_MOUNT, RELEASE_MOUNT_PATH } from '../spec/release-fields.ts'
import { assertRunsAsPods, type ReplicaSetSpecOptions } from '../spec/replica-set-spec.ts'
import { COMMAND_SHELL, wrapInTerminal } from './in-pod/command-shell.ts'
import { authorizationOf, hashCredential, type PodKeeperPlan, UNBEGUN_MS_MAX } from './in-pod/protocol.ts'

const PIPES_MOUNT = { name: KEEPER_CONTAINER, mountPath: '/waiter-task' }
const KEEPER_REQUESTS = { cpu: '50m', memory: '64Mi' }
const KEEPER_MEM_MB = 128
/** Kubernetes ends a pod this long after its task must have ended, in case Waiter is gone. */
export const OVERDUE_MS: number = UNBEGUN_MS_MAX + 30 * 60_000
/** The keeper needs this long after the command's grace period to report the end. */
const FAREWELL_SECS = 5
const POD_NAME_CHARS = 24

export interface TaskPodOrder extends TaskOrder {
  readonly id: string
  readonly pod: ObjectName & { readonly key: string }
  /** Whether the keeper may be asked for the release's directory. */
  readonly hasFiles: boolean
  readonly secret: TokenSecret | undefined
  /** The text of the keeper's program. */
  readonly program: string
  readonly annotations?: Readonly<Record<string, string>>
  readonly ranges?: readonly LimitRange[] | undefined
}

interface Container {
  readonly name: string
  readonly command: readonly string[]
  readonly env: readonly object[]
  readonly volumeMounts: readonly object[]
}

interface Spec {
  readonly containers: readonly [Container, ...Container[]]
  readonly volumes: readonly object[]
  readonly terminationGracePeriodSeconds: number
}

export function nameTaskPod(id: string): string {
  return `${id.slice(0, POD_NAME_CHARS)}-${randomBytes(4).toString('hex')}`
}

/** Returns true for every name that `nameTaskPod` can return for this task. */
export function isPodNameOf(id: string, name: string): boolean {
  return /^(.+)-[0-9a-f]{8}$/.exec(name)?.[1] === id.slice(0, POD_NAME_CHARS)
}

/**
 * Creates the pod of a task: that of an instance, with another command and with the keeper beside it. No controller
 * owns the pod, and none of its containers is restarted.
 *
 * @throws WaiterError `WTR_UNSUPPORTED_SERVICE` if the service may not or cannot run as pods
 */
export function createTaskPod(order: TaskPodOrder, options: ReplicaSetSpecOptions): object {
  const { id, definition, pod, command, client, timeMsMax } = order
  const { effective } = definition
  assertRunsAsPods(effective, options)
  const cmd = client?.terminal === undefined ? command : wrapInTerminal(command, client.terminal)
  const changed: ServiceDefinition = { ...definition, effective: { ...effective, cmd } }
  const spec = pinImages(
    createPodSpec(changed, options, { ownerName: pod.name, secret: order.secret }) as Spec,
    options.pins ?? {},
  )
  const [app, ...sidecars] = spec.containers
  const added = effective['pod-template']?.metadata
  const labels = {
    ...added?.labels,
    'app.kubernetes.io/managed-by': 'waiter',
    // A NetworkPolicy that confines the pods of services by these labels must confine this pod too.
    [LABELS.cluster]: labelValue(options.clusterName),
    [LABELS.user]: labelValue(effective['run-as-user']),
    [LABELS.task]: id,
  }
  const annotations = {
    ...added?.annotations,
    ...order.annotations,
    'karpenter.sh/do-not-disrupt': 'true',
    // The Cluster Autoscaler spares a pod without a controller, unless the template's annotation allows the eviction.
    'cluster-autoscaler.kubernetes.io/safe-to-evict': undefined,
  }
  const containers = [createKeeperContainer(order, options), createCommandContainer(app, order), ...sidecars]
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { namespace: pod.namespace, name: pod.name, labels, annotations },
    spec: {
      ...fitOwnContainers({ ...spec, containers } as PodSpec, order.ranges ?? []),
      volumes: [...spec.volumes, { name: KEEPER_CONTAINER, emptyDir: {} }],
      restartPolicy: 'Never',
      // Otherwise the end of the command would kill the keeper.
      shareProcessNamespace: false,
      activeDeadlineSeconds: Math.ceil((timeMsMax + OVERDUE_MS) / 1000),
      terminationGracePeriodSeconds: spec.terminationGracePeriodSeconds + FAREWELL_SECS,
    },
  }
}

function createCommandContainer(app: Container, order: TaskPodOrder): object {
  const terminal = order.client?.terminal
  return {
    ...app,
    command: ['/bin/sh', '-c', escapeDollars(COMMAND_SHELL), APP_CONTAINER, ...app.command],
    env: [
      ...app.env,
      ...(terminal ? [{ name: 'TERM', value: terminal.type }] : []),
      { name: 'WAITER_TASK', value: order.id },
      ...listSharedVariables(order),
    ],
    volumeMounts: [...app.volumeMounts, PIPES_MOUNT],
    lifecycle: undefined,
    ports: undefined,
    // The pod never becomes ready, so a Service that selects the labels of its template sends it no requests.
    readinessProbe: { tcpSocket: { port: 1 }, initialDelaySeconds: 2 * (TASK_MS_MAX / 1000) },
  }
}

/** Returns the fields of the keeper's container that are the same for all tasks of a service. */
export function describeKeeper(effective: EffectiveDescription, options: ReplicaSetSpecOptions): object {
  return {
    ...createOwnContainer(effective, KEEPER_REQUESTS, KEEPER_MEM_MB, options),
    name: KEEPER_CONTAINER,
    image: options.releases?.image,
  }
}

function createKeeperContainer(order: TaskPodOrder, options: ReplicaSetSpecOptions): object {
  const { definition, pod, timeMsMax, hasFiles, program } = order
  const plan: PodKeeperPlan = {
    authorizationHash: hashCredential(authorizationOf(pod.key)),
    launch: null,
    timeMsMax,
    graceMs: computeStopGraceMs(definition.effective),
    follower: isFollowed(order) ? 'user' : 'nobody',
    ...(isObjectTask(order.id) && { approvalFile: APPROVAL_FILE }),
  }
  return {
    ...describeKeeper(definition.effective, options),
    command: ['node', '--input-type=module', '-e', escapeDollars(program)],
    env: [
      { name: 'POD_IP', valueFrom: { fieldRef: { fieldPath: 'status.podIP' } } },
      { name: 'WAITER_KEEPER_PLAN', value: JSON.stringify(plan) },
      ...listSharedVariables(order),
    ],
    volumeMounts: [PIPES_MOUNT, ...(hasFiles ? [RELEASE_MOUNT] : [])],
  }
}

function listSharedVariables({ hasFiles }: TaskPodOrder): readonly object[] {
  return [
    { name: 'WAITER_TASK_DIR', value: PIPES_MOUNT.mountPath },
    ...(hasFiles ? [{ name: 'WAITER_TASK_FILES', value: RELEASE_MOUNT_PATH }] : []),
  ]
}
