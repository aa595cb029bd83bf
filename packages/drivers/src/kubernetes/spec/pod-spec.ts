import { carryDottedNames, computeStopGraceMs } from '@waiter/schedulers/driver'
import {
  APP_CONTAINER,
  containerPortsOf,
  type EffectiveDescription,
  type PodFieldsConfig,
  type ServiceDefinition,
  type TemplateContainer,
} from '@waiter/services'
import { chooseImage, type ImageOptions, podCopiesNode } from './choose-image.ts'
import { renderDataVolume, type VolumeFields } from './data-fields.ts'
import { type DataFields, renderDataSources } from './data-sources.ts'
import { type PodLinks, renderLinks } from './link-fields.ts'
import {
  createDownloadContainer,
  type IdOptions,
  MOVE_HOME,
  RELEASE_DIRECTORY,
  RELEASE_MOUNT,
  RELEASE_SHELL,
  RELEASE_VOLUME,
  USE_COPIED_NODE,
} from './release-fields.ts'

/**
 * The interval of the readiness probe. Waiter does not route by this probe; Kubernetes uses it to choose which pods to
 * delete first.
 */
const READINESS_PERIOD_SECS = 1
const MILLICPUS = 1000
const GPU = 'nvidia.com/gpu'
/** Marks a variable's value as the name of a key in the token's Secret. No real value contains this character. */
const FROM_SECRET = '\0'

export interface PodSpecOptions extends PodFieldsConfig, ImageOptions, IdOptions {
  /** The release in which the service's release step has left its files. Pods download it instead of the token's. */
  readonly stepFiles?: string | undefined
  /** Whether the pod gets the Node of `release-image`. By default, its image and command decide. */
  readonly copiesNode?: boolean
  /** If absent, services with `links` are rejected. */
  readonly links?: PodLinks | undefined
  /** If true, the pod gets no token of its service account. */
  readonly hasNoAccountToken?: boolean
  /** If true, pods meet the `restricted` Pod Security Standard instead of `baseline`. */
  readonly requiresNonRoot: boolean
  /** Returns an instance's environment variables. Never log them, because they contain the service's password. */
  environmentFor(definition: ServiceDefinition, ports: readonly number[]): Readonly<Record<string, string>>
}

/** The Secret from which a pod gets the secrets of its token. */
export interface TokenSecret {
  readonly name: string
  readonly keys: readonly string[]
}

interface PodSecretNames {
  /** The name of the ReplicaSet, or of a task's pod. Those of its Secrets derive from it. */
  readonly ownerName: string
  readonly secret?: TokenSecret | undefined
}

/**
 * Creates the pod spec. Waiter's fields override the user's template, and undefined fields are omitted from the JSON.
 */
export function createPodSpec(
  definition: ServiceDefinition,
  options: PodSpecOptions,
  { ownerName, secret }: PodSecretNames,
): object {
  const { effective } = definition
  const { containers = [], initContainers, volumes = [], ...template } = effective['pod-template']?.spec ?? {}
  const data = renderDataSources(effective)
  const volume = renderDataVolume(definition, options)
  const own = containers.find(({ name }) => name === APP_CONTAINER) ?? { name: APP_CONTAINER }
  const createOther = (container: TemplateContainer): object => createOtherContainer(container, effective, options)
  const { release } = effective
  const copiesNode = options.copiesNode ?? podCopiesNode(effective, options)
  const download =
    release &&
    options.releases &&
    createDownloadContainer(
      { ...effective, release: options.stepFiles ?? release },
      options.releases,
      requestsOf(effective),
      { ...options, copiesNode },
    )
  // The download comes first, so that the user's init containers can mount the release.
  const links = renderLinks(definition, { ...options, ownerName }, escapeDollars)
  const init = [
    ...(download ? [download] : []),
    ...(links ? [links.container] : []),
    ...(initContainers ?? []).map(createOther),
  ]
  const gpuTolerations = effective.gpus ? [{ key: GPU, operator: 'Exists', effect: 'NoSchedule' }] : []
  return {
    ...template,
    containers: [
      createAppContainer(own, { ...data, secret, volume, linked: links?.variables }, definition, {
        ...options,
        copiesNode,
      }),
      ...containers.filter(one => one !== own).map(createOther),
    ],
    initContainers: init.length > 0 ? init : undefined,
    volumes: [
      ...volumes,
      ...data.volumes,
      ...volume.volumes,
      ...(download ? [RELEASE_VOLUME] : []),
      ...(links ? [links.volume] : []),
    ],
    nodeSelector: effective['node-selector'],
    tolerations: [...(effective.tolerations ?? []), ...gpuTolerations],
    serviceAccountName: effective['service-account'],
    automountServiceAccountToken: effective['service-account'] !== undefined && !options.hasNoAccountToken,
    terminationGracePeriodSeconds: Math.ceil(computeStopGraceMs(effective) / 1000),
    // Service links would add environment variables for every Service in the namespace.
    enableServiceLinks: false,
    securityContext: {
      ...volume.securityContext,
      ...template.securityContext,
      seccompProfile: { type: 'RuntimeDefault' },
      ...(options.requiresNonRoot ? { runAsNonRoot: true } : {}),
    },
  }
}

function createAppContainer(
  template: TemplateContainer,
  data: DataFields & {
    readonly secret: TokenSecret | undefined
    readonly volume: VolumeFields
    readonly linked: Readonly<Record<string, string>> | undefined
  },
  definition: ServiceDefinition,
  options: PodSpecOptions,
): object {
  const { effective } = definition
  const ports = containerPortsOf(definition)
  const memory = memoryOf(effective)
  const { secret, volume } = data
  const { release } = effective
  const placeholders = Object.fromEntries(secret?.keys.map(key => [key, FROM_SECRET + key]) ?? [])
  const preparations =
    (release && options.hasAssignedIds ? MOVE_HOME : '') + (options.copiesNode ? USE_COPIED_NODE : '')
  const shell = carryDottedNames({
    command: preparations + effective.cmd,
    variables: {
      ...options.environmentFor(definition, ports),
      ...(release && { WAITER_RELEASE: release, WAITER_NODE: 'node' }),
      ...volume.variables,
      ...placeholders,
      ...data.linked,
    },
  })
  const variables = Object.entries(shell.variables).map(([name, value]) =>
    value.startsWith(FROM_SECRET)
      ? { name, valueFrom: { secretKeyRef: { name: secret?.name, key: value.slice(1), optional: true } } }
      : { name, value: escapeDollars(value) },
  )
  // The keys are optional, so that a container can restart after one was removed. `envFrom` makes it wait for the
  // Secret itself, and gives it the keys that were added since the pod was created.
  const wholeSecret = secret === undefined ? [] : [{ secretRef: { name: secret.name } }]
  const command = [...(release ? RELEASE_SHELL : []), '/bin/sh', '-c', volume.wrap(shell.command)]
  return {
    ...(release && { workingDir: RELEASE_DIRECTORY }),
    ...restrict(template, options),
    image: chooseImage(effective, options),
    ...(effective.cmd === '' ? {} : { command: command.map(escapeDollars) }),
    // Waiter's variables come last, because Kubernetes uses the later of two variables with the same name.
    env: [...(template.env ?? []), ...data.env, ...variables],
    envFrom: [...(template.envFrom ?? []), ...data.envFrom, ...wholeSecret],
    volumeMounts: [
      ...(release ? [RELEASE_MOUNT] : []),
      ...volume.volumeMounts,
      ...(template.volumeMounts ?? []),
      ...data.volumeMounts,
    ],
    ports: ports.map(containerPort => ({ containerPort })),
    resources: {
      requests: { ...template.resources?.requests, ...requestsOf(effective) },
      limits: { ...template.resources?.limits, memory, ...(effective.gpus ? { [GPU]: String(effective.gpus) } : {}) },
    },
    readinessProbe: { tcpSocket: { port: ports[0] }, periodSeconds: READINESS_PERIOD_SECS },
    // Makes Kubernetes include the last log lines in the status of a failed container.
    terminationMessagePolicy: 'FallbackToLogsOnError',
  }
}

/**
 * Creates a sidecar or init container. If its template sets no memory limit, the limit is the container's memory
 * request or, without one, the service's memory.
 */
function createOtherContainer(
  template: TemplateContainer,
  effective: EffectiveDescription,
  options: PodSpecOptions,
): object {
  const { requests, limits } = template.resources ?? {}
  const memory = requests?.memory ?? memoryOf(effective)
  return { ...restrict(template, options), resources: { requests, limits: { memory, ...limits } } }
}

/**
 * Sets a container's security context. Unless `requiresNonRoot` is set, it drops only NET_RAW and what the template
 * drops, because images that start as root, such as nginx, need the default capabilities to change their user.
 */
function restrict(container: TemplateContainer, { requiresNonRoot }: PodSpecOptions): object {
  const asked = container.securityContext?.capabilities
  const drop = [...new Set([...(asked?.drop ?? []), requiresNonRoot ? 'ALL' : 'NET_RAW'])]
  const capabilities = { ...asked, drop }
  return {
    ...container,
    securityContext: { ...container.securityContext, allowPrivilegeEscalation: false, capabilities },
  }
}

function requestsOf(effective: EffectiveDescription): { readonly cpu: string; readonly memory: string } {
  return { cpu: `${Math.max(1, Math.round(effective.cpus * MILLICPUS))}m`, memory: memoryOf(effective) }
}

function memoryOf({ mem }: EffectiveDescription): string {
  return `${Math.ceil(mem)}Mi`
}

/** Doubles each `$`, because Kubernetes expands `$(NAME)` in commands and variables, and turns `$$` into `$`. */
export function escapeDollars(text: string): string {
  return text.replaceAll('$', '$$$$')
}
