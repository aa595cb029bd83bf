import { schedulerError } from '@waiter/schedulers'
import {
  containerPortsOf,
  isSingleInstance,
  listUnsupported,
  type OpenSecrets,
  privateIdentityOf,
  type ServiceDefinition,
} from '@waiter/services'
import type { Pins } from '../../images/pins.ts'
import type { PodSpec } from '../api/objects.ts'
import type { ObjectName } from '../api/paths.ts'
import { type AccessPolicy, findDenial, namespaceOf, objectOfService } from './access.ts'
import { addEvictionHooks, type EvictablePod, type EvictionOptions, spreadOverNodes } from './eviction.ts'
import { ANNOTATIONS, LABELS, labelValue, replicaSetName, secretName } from './names.ts'
import { pinImages } from './pinned-images.ts'
import { createPodSpec, type PodSpecOptions } from './pod-spec.ts'
import { assertPodRelease } from './release-fields.ts'
import { excludeOtherPods } from './single-pod.ts'

/**
 * The size limit of a definition. Kubernetes allows 256 KiB of annotations; the rest is reserved for the list of
 * removed pods.
 */
export const DEFINITION_BYTES_MAX: number = 176 * 1024

export interface ReplicaSetSpecOptions extends PodSpecOptions, EvictionOptions, AccessPolicy {
  readonly clusterName: string
  readonly servicePrefix: string
  /** The digests to which the service's images are pinned. */
  readonly pins?: Pins
}

/** A ReplicaSet without its replica count. */
export interface ReplicaSetSpec {
  readonly metadata: ObjectName & { readonly labels: object; readonly annotations: Readonly<Record<string, string>> }
  readonly spec: { readonly selector: object; readonly template: { readonly metadata: object; readonly spec: PodSpec } }
}

/** @throws WaiterError `WTR_UNSUPPORTED_SERVICE` if the service may not or cannot run as pods */
export function createReplicaSetSpec(
  definition: ServiceDefinition,
  options: ReplicaSetSpecOptions,
  secrets?: OpenSecrets,
): ReplicaSetSpec {
  const { id, effective } = definition
  assertRunsAsPods(effective, options)
  const name = replicaSetName(id, options.servicePrefix)
  const matchLabels = { [LABELS.cluster]: labelValue(options.clusterName), [LABELS.service]: name }
  const object = objectOfService(effective)
  const token = isSingleInstance(effective) ? privateIdentityOf(effective)?.token : undefined
  const single = token && { [LABELS.cluster]: matchLabels[LABELS.cluster], [LABELS.singleInstance]: labelValue(token) }
  const labels = {
    ...matchLabels,
    ...single,
    ...(object && { [LABELS.object]: object.name }),
    'app.kubernetes.io/managed-by': 'waiter',
    [LABELS.user]: labelValue(effective['run-as-user']),
  }
  const annotations = { [ANNOTATIONS.serviceId]: id }
  const added = effective['pod-template']?.metadata
  const secret = secrets && { name: secretName(name), keys: Object.keys(secrets.values) }
  const revision = secrets && { [ANNOTATIONS.secretsRevision]: String(secrets.revision) }
  const pod = pinImages(
    createPodSpec(definition, options, { ownerName: name, secret }) as EvictablePod,
    options.pins ?? {},
  )
  const [port = 0] = containerPortsOf(definition)
  const hooked = addEvictionHooks(pod, { effective, port }, options)
  return {
    metadata: {
      name,
      namespace: namespaceOf(effective, options),
      labels,
      annotations: { ...annotations, [ANNOTATIONS.definition]: renderDefinition(definition) },
    },
    spec: {
      selector: { matchLabels },
      template: {
        metadata: {
          labels: { ...added?.labels, ...labels },
          annotations: { ...added?.annotations, ...annotations, ...revision },
        },
        spec: single ? excludeOtherPods(hooked, single) : spreadOverNodes(hooked, matchLabels),
      },
    },
  }
}

/** @throws WaiterError `WTR_UNSUPPORTED_SERVICE` if the service may not or cannot run as pods */
export function assertRunsAsPods(effective: ServiceDefinition['effective'], options: ReplicaSetSpecOptions): void {
  const denial = findDenial(effective, options)
  if (denial !== undefined) throw schedulerError('WTR_UNSUPPORTED_SERVICE', denial)
  const foreign = listUnsupported(effective, 'kubernetes')
  if (foreign.length > 0)
    throw schedulerError(
      'WTR_UNSUPPORTED_SERVICE',
      `Kubernetes does not support ${foreign.join(', ')}. Remove that, or choose another platform with scheduler.`,
    )
  assertPodRelease(effective, options)
}

function renderDefinition(definition: ServiceDefinition): string {
  const text = JSON.stringify(definition)
  if (Buffer.byteLength(text) <= DEFINITION_BYTES_MAX) return text
  throw schedulerError(
    'WTR_UNSUPPORTED_SERVICE',
    `The description of the service needs more than the ${DEFINITION_BYTES_MAX} bytes that fit into a ReplicaSet. Shorten env, metadata or pod-template.`,
  )
}
