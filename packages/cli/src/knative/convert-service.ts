import type { JsonObject } from '@waiter/services'
import { convertContainer } from './convert-container.ts'
import { convertPod, noteGrants } from './convert-pod.ts'
import { convertProbes } from './convert-probes.ts'
import { convertScaling } from './convert-scaling.ts'
import { convertTimeouts, convertTraffic } from './convert-traffic.ts'
import { Fields, type Note } from './fields.ts'

export interface ConvertOptions {
  /**
   * The domain under which Knative serves its services. If set, the token is named after the service's host name in
   * that domain. Otherwise it gets the service's name.
   */
  readonly domain?: string | undefined
  /** The run-as user and the token's owner. The default is the requester. */
  readonly runAsUser?: string | undefined
}

export interface ConvertedService {
  readonly token: string
  readonly body: JsonObject
  readonly notes: readonly Note[]
}

/** Internal metadata keys that Knative and its tools write. */
const OWN_KEYS =
  /^(?:kubectl\.kubernetes\.io|client\.knative\.dev|serving\.knative\.dev)\/(?!rollout-duration|progress-deadline)/
const VISIBILITY = 'networking.knative.dev/visibility'
const METADATA_KEY = /^[a-z][a-z0-9-]*$/
const NAMESPACE_DEFAULT = 'default'

/** Distinguishes a Knative Service from a Kubernetes Service. */
export function isKnativeService({ apiVersion, kind }: JsonObject): boolean {
  return kind === 'Service' && typeof apiVersion === 'string' && apiVersion.startsWith('serving.knative.dev/')
}

/** Converts a Knative Service to a token. Fields without a counterpart are reported as notes. */
export function convertService(document: JsonObject, { domain, runAsUser }: ConvertOptions = {}): ConvertedService {
  const notes: Note[] = []
  const service = new Fields(document, [], notes)
  service.skip('apiVersion', 'kind', 'status')
  const metadata = service.map('metadata')
  const name = metadata.text('name') ?? ''
  const namespace = metadata.text('namespace') ?? NAMESPACE_DEFAULT
  const spec = service.map('spec')
  const template = spec.map('template')
  const revision = template.map('metadata')
  const annotations = revision.map('annotations')
  const pod = template.map('spec')
  const labels = { ...convertLabels(metadata.map('labels')), ...convertLabels(revision.map('labels')) }
  const containers = choose(pod.maps('containers'))
  const [container] = containers
  const what =
    container === undefined ? {} : { ...convertContainer(container), ...convertProbes(container, annotations) }
  const body = {
    ...(runAsUser === undefined ? {} : { 'run-as-user': runAsUser }),
    version: versionOf(revision.text('name'), what),
    ...what,
    ...convertScaling(annotations, pod),
    ...convertTimeouts(pod),
    ...convertTraffic(spec),
    ...(Object.keys(labels).length === 0 ? {} : { metadata: labels }),
    ...convertPod(pod, containers),
  }
  noteGrants(pod, body, namespace)
  for (const fields of [metadata.map('annotations'), annotations]) {
    fields.skip(...fields.keys.filter(key => OWN_KEYS.test(key)))
    fields.end()
  }
  for (const fields of [template, spec, service]) fields.end()
  return { token: domain === undefined ? name : `${name}.${namespace}.${domain}`, body, notes: withoutRepeats(notes) }
}

/** Removes duplicate notes, because a malformed field is reported each time it is read. */
function withoutRepeats(notes: readonly Note[]): readonly Note[] {
  return [...new Map(notes.map(note => [JSON.stringify(note), note])).values()]
}

/**
 * Moves the container that declares a port to the front, because that one is the application and the others are
 * sidecars. If none declares a port, the order is kept.
 */
function choose(containers: readonly Fields[]): readonly Fields[] {
  const serving = containers.find(container => container.has('ports')) ?? containers[0]
  return serving === undefined ? [] : [serving, ...containers.filter(container => container !== serving)]
}

function versionOf(revision: string | undefined, { image }: JsonObject): string {
  const tag = typeof image === 'string' ? /[:@]([^:/@]+)$/.exec(image)?.[1] : undefined
  return revision ?? tag ?? '1'
}

/** Converts the Service's Kubernetes labels to token metadata, except the internal labels of Knative and its tools. */
function convertLabels(labels: Fields): JsonObject {
  if (labels.text(VISIBILITY) === 'cluster-local')
    labels.note([VISIBILITY], 'whoever reaches a router reaches its services')
  const kept: Record<string, string> = {}
  for (const key of labels.keys) {
    if (key === VISIBILITY || OWN_KEYS.test(key)) labels.skip(key)
    else if (METADATA_KEY.test(key)) kept[key] = labels.text(key) ?? ''
  }
  labels.end('keys of `metadata` have lower-case letters, digits and hyphens')
  return kept
}
