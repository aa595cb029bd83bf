import { inspectPodParameters, type JsonObject, namespaceUser } from '@waiter/services'
import { OBJECT_GRANTS } from '@waiter/services/objects'
import { convertContainer } from './convert-container.ts'
import { noteUnplaced, readClusterLocal, readOwnMetadata, toPodMetadata, toTokenMetadata } from './convert-metadata.ts'
import { convertPod } from './convert-pod.ts'
import { convertProbes } from './convert-probes.ts'
import { convertScaling } from './convert-scaling.ts'
import { convertTimeouts, convertTraffic } from './convert-traffic.ts'
import { Fields, type Note, withoutEmpty } from './fields.ts'

export interface ConvertOptions {
  /**
   * The domain under which Knative serves its services. If set, the token is named after the service's host name in
   * that domain, or the object lists that name in `hosts`.
   */
  readonly domain?: string | undefined
  /** The run-as user and the token's owner. The default is the requester. */
  readonly runAsUser?: string | undefined
  /** If true, the body is the spec of a WaiterToken object. */
  readonly objects?: boolean | undefined
  /** If true, the service scales by Waiter's own policy with `auto-tune`, instead of by Knative's rules. */
  readonly autoTune?: boolean | undefined
  /** If true, callers need no login. */
  readonly public?: boolean | undefined
}

export interface ConvertedService {
  readonly token: string
  /** The `metadata` for a WaiterToken object. */
  readonly metadata: JsonObject & { readonly name: string }
  readonly body: JsonObject
  readonly notes: readonly Note[]
}

const NAMESPACE_DEFAULT = 'default'
const WITHOUT_LOGIN = { authentication: 'disabled', 'permitted-user': '*' }

/** Distinguishes a Knative Service from a Kubernetes Service. */
export function isKnativeService({ apiVersion, kind }: JsonObject): boolean {
  return kind === 'Service' && typeof apiVersion === 'string' && apiVersion.startsWith('serving.knative.dev/')
}

/** Converts a Knative Service to a token. Fields without a counterpart are reported as notes. */
export function convertService(document: JsonObject, options: ConvertOptions = {}): ConvertedService {
  const { domain, runAsUser, objects = false } = options
  const notes: Note[] = []
  const service = new Fields(document, [], notes)
  service.skip('apiVersion', 'kind', 'status')
  const metadata = service.map('metadata')
  const name = metadata.text('name') ?? ''
  const givenNamespace = metadata.text('namespace')
  const namespace = givenNamespace ?? NAMESPACE_DEFAULT
  const from = { labels: metadata.map('labels'), annotations: metadata.map('annotations') }
  const isClusterLocal = readClusterLocal(from.labels)
  // A Waiter with several users would refuse `internal` in a token without a fixed user.
  const isInternal = isClusterLocal && (objects || runAsUser !== undefined)
  if (isClusterLocal && !isInternal)
    metadata.note(['labels'], 'every user who logs in can call the service. To make it internal, add --run-as-user')
  const host = domain === undefined ? undefined : `${name}.${namespace}.${domain}`
  const own = readOwnMetadata(from)
  if (!objects) noteUnplaced(own, from)
  const spec = service.map('spec')
  const body = {
    ...(runAsUser === undefined ? {} : { 'run-as-user': runAsUser }),
    ...(objects && !isInternal && host !== undefined && { hosts: [host] }),
    // An internal token does not answer under its own name in the domain.
    ...(!objects && isInternal && host !== undefined && { hosts: [`${name}.${namespace}.internal`] }),
    ...(isInternal && { internal: true }),
    ...(options.public && WITHOUT_LOGIN),
    ...convertSpec(spec, toTokenMetadata(own.labels), options),
  }
  noteGrants(spec.map('template').map('spec'), body, namespace, objects)
  for (const fields of [spec, service]) fields.end()
  return {
    token: objects ? `${name}.${namespace}` : (host ?? name),
    metadata: { name, ...withoutEmpty({ namespace: givenNamespace, ...own }) },
    body,
    notes: withoutRepeats(notes),
  }
}

function convertSpec(spec: Fields, serviceLabels: JsonObject, options: ConvertOptions): JsonObject {
  const { objects: isObject = false, autoTune: isTuned = false } = options
  const template = spec.map('template')
  const revision = template.map('metadata')
  const revisionName = revision.text('name')
  const annotations = revision.map('annotations')
  const pod = template.map('spec')
  template.end()
  const [serving, ...sidecars] = choose(pod.maps('containers'))
  const app = serving && convertContainer(serving)
  // An object without a version gets one that follows its image.
  const version = revisionName ?? (isObject ? undefined : versionOf(app?.parameters.image))
  const parameters = {
    ...(version === undefined ? {} : { version }),
    ...(app && { ...app.parameters, ...convertProbes(app, annotations) }),
    ...convertScaling(annotations, pod, { isObject, isTuned }),
    ...convertTimeouts(pod),
    ...convertTraffic(spec, revisionName, isObject),
  }
  // The annotations that are left now are those of the pods.
  const from = { labels: revision.map('labels'), annotations }
  const own = readOwnMetadata(from)
  return {
    ...parameters,
    ...withoutEmpty({ metadata: { ...serviceLabels, ...toTokenMetadata(own.labels) } }),
    ...convertPod(pod, { app, sidecars, metadata: toPodMetadata(own, from) }),
  }
}

/** Tells the user which Kubernetes objects an administrator must allow the service to use. */
function noteGrants(pod: Fields, body: JsonObject, namespace: string, isObject: boolean): void {
  const needed = inspectPodParameters(body).grants.filter(({ kind }) => !(isObject && OBJECT_GRANTS.includes(kind)))
  const grants = [...new Set(needed.map(({ kind, name }) => `${kind} ${name}`))].join(', ')
  if (grants === '') return
  const how = isObject
    ? ` to the user '${namespaceUser(namespace)}'`
    : `; to use objects of the Service's namespace, add \`namespace: ${namespace}\``
  pod.remark([], `an administrator must grant ${grants} in scheduler-config.kubernetes.access${how}`)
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

function versionOf(image: unknown): string {
  return (typeof image === 'string' ? /[:@]([^:/@]+)$/.exec(image)?.[1] : undefined) ?? '1'
}
