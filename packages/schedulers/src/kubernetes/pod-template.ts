import type { ServiceDefinition } from '@waiter/services'
import { schedulerError } from '../errors.ts'
import { computeStopGraceMs } from '../stop-grace.ts'
import { ANNOTATIONS, APP_CONTAINER, LABELS, labelValue, replicaSetName } from './names.ts'
import { type LeaderMark, renderLeader } from './read-replica-set.ts'

/** `$PORT0` of every instance, because pods have addresses of their own. The others follow it. */
const DEFAULT_PORT = 8080
const PORT_MAX = 65_535
/** Kubernetes takes no more annotations than this together; some room is for others'. */
const DEFINITION_BYTES_MAX = 240 * 1024
/** Waiter asks instances itself; this one tells Kubernetes which pods may go first, and `kubectl` what serves. */
const READINESS_PERIOD_SECS = 1
const MILLICPUS = 1000

export interface PodTemplateOptions {
  readonly clusterName: string
  readonly servicePrefix: string
  /** Where services run that name no namespace. */
  readonly namespace: string
  /** For services without an image; undefined: they are refused. */
  readonly defaultImage: string | undefined
  /** Whether images that run as root are refused. */
  readonly requiresNonRoot: boolean
  /** The variables of an instance with these ports. Holds the service's password: never log it. */
  environmentFor(definition: ServiceDefinition, ports: readonly number[]): Readonly<Record<string, string>>
}

/** Where a service's ReplicaSet is. */
export interface Place {
  readonly namespace: string
  readonly name: string
}

export function placeOf({ id, effective }: ServiceDefinition, options: PodTemplateOptions): Place {
  return {
    namespace: effective.namespace ?? options.namespace,
    name: replicaSetName(id, options.servicePrefix),
  }
}

/** The ports of every instance, `$PORT0` first. An image that listens on a port of its own says so with the variable `PORT`. */
export function portsOf({ effective }: ServiceDefinition): readonly number[] {
  const said = Number(effective.env.PORT)
  const first = Number.isInteger(said) && said > 0 && said + effective.ports - 1 <= PORT_MAX ? said : DEFAULT_PORT
  return Array.from({ length: effective.ports }, (_, index) => first + index)
}

/** The ReplicaSet that runs a service. */
export function createReplicaSet(
  definition: ServiceDefinition,
  { replicas, leader }: { readonly replicas: number; readonly leader: LeaderMark },
  options: PodTemplateOptions,
): object {
  const { namespace, name } = placeOf(definition, options)
  const chosen = { [LABELS.cluster]: labelValue(options.clusterName), [LABELS.service]: name }
  const labels = {
    ...chosen,
    'app.kubernetes.io/managed-by': 'waiter',
    [LABELS.user]: labelValue(definition.effective['run-as-user']),
  }
  const serviceId = { [ANNOTATIONS.serviceId]: definition.id }
  return {
    apiVersion: 'apps/v1',
    kind: 'ReplicaSet',
    metadata: {
      ...{ name, namespace, labels },
      annotations: {
        ...serviceId,
        [ANNOTATIONS.definition]: renderDefinition(definition),
        [ANNOTATIONS.leader]: renderLeader(leader),
      },
    },
    spec: {
      replicas,
      selector: { matchLabels: chosen },
      template: { metadata: { labels, annotations: serviceId }, spec: createPodSpec(definition, options) },
    },
  }
}

/** @throws WaiterError `WTR_UNSUPPORTED_SERVICE` when it is longer than Kubernetes keeps */
export function renderDefinition(definition: ServiceDefinition): string {
  const text = JSON.stringify(definition)
  if (Buffer.byteLength(text) <= DEFINITION_BYTES_MAX) return text
  throw schedulerError(
    'WTR_UNSUPPORTED_SERVICE',
    `The description of the service is longer than the ${DEFINITION_BYTES_MAX} bytes that Kubernetes keeps. Shorten env or metadata.`,
  )
}

function createPodSpec(definition: ServiceDefinition, options: PodTemplateOptions): object {
  return {
    containers: [createContainer(definition, options)],
    terminationGracePeriodSeconds: Math.ceil(computeStopGraceMs(definition.effective) / 1000),
    automountServiceAccountToken: false,
    // One variable for each port of each Kubernetes service of the namespace otherwise.
    enableServiceLinks: false,
    securityContext: {
      seccompProfile: { type: 'RuntimeDefault' },
      ...(options.requiresNonRoot ? { runAsNonRoot: true } : {}),
    },
  }
}

function createContainer(definition: ServiceDefinition, options: PodTemplateOptions): object {
  const { effective } = definition
  const ports = portsOf(definition)
  const memory = `${Math.ceil(effective.mem)}Mi`
  const environment = Object.entries(options.environmentFor(definition, ports))
  return {
    name: APP_CONTAINER,
    image: chooseImage(definition, options),
    ...(effective.cmd === '' ? {} : { command: ['/bin/sh', '-c', escapeDollars(effective.cmd)] }),
    env: environment.map(([name, value]) => ({ name, value: escapeDollars(value) })),
    ports: ports.map(containerPort => ({ containerPort })),
    resources: {
      requests: { cpu: `${Math.ceil(effective.cpus * MILLICPUS)}m`, memory },
      limits: { memory },
    },
    readinessProbe: { tcpSocket: { port: ports[0] }, periodSeconds: READINESS_PERIOD_SECS },
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
    // The last lines of a container that failed come with its state.
    terminationMessagePolicy: 'FallbackToLogsOnError',
  }
}

function chooseImage({ effective }: ServiceDefinition, { defaultImage }: PodTemplateOptions): string {
  const image = effective.image ?? defaultImage
  if (image !== undefined) return image
  throw schedulerError(
    'WTR_UNSUPPORTED_SERVICE',
    'Services run in containers here: name a container image in `image`. An administrator can set one for all with scheduler-config.kubernetes.default-image.',
  )
}

/** Kubernetes replaces `$(NAME)` in commands and variables, and makes one dollar of two. */
function escapeDollars(text: string): string {
  return text.replaceAll('$', '$$$$')
}
