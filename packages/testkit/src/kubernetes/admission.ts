import type { Container, KubeObject, PodSpec, ReplicaSet } from './objects.ts'
import { apiVersionOf, NAMESPACES, PODS, REPLICA_SETS, type Resource } from './resources.ts'
import { selects } from './selectors.ts'
import { badRequest, type FieldCause, invalid } from './status-error.ts'

/** Applies defaults to an object and validates it. Returns the object to store, or throws if it is invalid. */
export function admit(resource: Resource, wish: KubeObject): KubeObject {
  const object = withDefaults(resource, wish)
  const causes = [...checkMetadata(resource, object), ...checkSpec(resource, object)]
  if (causes.length > 0) throw invalid(resource, object.metadata.name ?? '', causes)
  return object
}

function withDefaults(resource: Resource, wish: KubeObject): KubeObject {
  const apiVersion = apiVersionOf(resource)
  const isOther =
    (wish.kind !== undefined && wish.kind !== resource.kind) ||
    (wish.apiVersion !== undefined && wish.apiVersion !== apiVersion)
  if (isOther) {
    const seen = `${wish.apiVersion}, Kind=${wish.kind}`
    throw badRequest(
      `${resource.kind} in version "${seen}" cannot be handled as a ${resource.kind}: converting (${seen}) to (${apiVersion}, Kind=${resource.kind})`,
    )
  }
  const object = { ...wish, kind: resource.kind, apiVersion, metadata: wish.metadata ?? {} }
  if (resource === PODS) return withPodDefaults(object as KubeObject & { spec?: PodSpec })
  if (resource === REPLICA_SETS) return withReplicaSetDefaults(object as ReplicaSet)
  if (resource === NAMESPACES) return { status: { phase: 'Active' }, ...object } as KubeObject
  return object
}

function withPodDefaults(pod: KubeObject & { spec?: PodSpec }): KubeObject {
  return { status: { phase: 'Pending' }, ...pod, spec: defaultPodSpec(pod.spec) } as KubeObject
}

function withReplicaSetDefaults(set: Partial<ReplicaSet>): KubeObject {
  const wish: Partial<ReplicaSet['spec']> = set.spec ?? {}
  const template = wish.template ?? { spec: undefined }
  const spec = { replicas: 1, ...wish, template: { ...template, spec: defaultPodSpec(template.spec) } }
  return { status: { replicas: 0 }, ...set, spec } as KubeObject
}

function defaultPodSpec(spec: PodSpec | undefined): PodSpec {
  return {
    restartPolicy: 'Always',
    terminationGracePeriodSeconds: 30,
    dnsPolicy: 'ClusterFirst',
    securityContext: {},
    schedulerName: 'default-scheduler',
    ...spec,
    containers: (spec?.containers ?? []).map(defaultContainer),
  } as PodSpec
}

function defaultContainer(container: Container): Container {
  const isLatest = !/:[^/]+$/.test(container.image ?? '') || container.image.endsWith(':latest')
  return {
    resources: {},
    terminationMessagePath: '/dev/termination-log',
    terminationMessagePolicy: 'File',
    imagePullPolicy: isLatest ? 'Always' : 'IfNotPresent',
    ...container,
    ...(container.readinessProbe === undefined ? {} : { readinessProbe: defaultProbe(container.readinessProbe) }),
  } as Container
}

function defaultProbe(probe: object): object {
  return { timeoutSeconds: 1, periodSeconds: 10, successThreshold: 1, failureThreshold: 3, ...probe }
}

const NAME_CHARS_MAX = 253
const LABEL_CHARS_MAX = 63
const SUBDOMAIN = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/
const LABEL = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?$/
const LABEL_VALUE = /^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$/

function* checkMetadata(resource: Resource, { metadata }: KubeObject): Generator<FieldCause> {
  const { name, generateName, labels = {} } = metadata
  if (name === undefined && generateName === undefined)
    yield required('metadata.name', 'name or generateName is required')
  if (name !== undefined) yield* checkName(resource, name)
  for (const [key, value] of Object.entries(labels)) yield* checkLabel('metadata.labels', key, value)
}

function* checkName(resource: Resource, name: string): Generator<FieldCause> {
  const isLabel = resource === NAMESPACES
  if (!(isLabel ? LABEL : SUBDOMAIN).test(name))
    yield wrong('metadata.name', name, isLabel ? LABEL_RULE : SUBDOMAIN_RULE)
  const charsMax = isLabel ? LABEL_CHARS_MAX : NAME_CHARS_MAX
  if (name.length > charsMax) yield wrong('metadata.name', name, `must be no more than ${charsMax} characters`)
}

const SUBDOMAIN_RULE =
  "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')"
const LABEL_RULE =
  "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')"
const LABEL_VALUE_RULE =
  "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is '(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?')"

function* checkLabel(field: string, key: string, value: string): Generator<FieldCause> {
  const name = key.split('/').at(-1) as string
  if (name.length > LABEL_CHARS_MAX || !LABEL_VALUE.test(name) || name === '')
    yield wrong(field, key, `name part must be no more than ${LABEL_CHARS_MAX} characters`)
  if (value.length > LABEL_CHARS_MAX) yield wrong(field, value, `must be no more than ${LABEL_CHARS_MAX} characters`)
  else if (!LABEL_VALUE.test(value)) yield wrong(field, value, LABEL_VALUE_RULE)
}

function* checkSpec(resource: Resource, object: KubeObject): Generator<FieldCause> {
  if (resource === PODS) yield* checkPodSpec('spec', (object as KubeObject & { spec: PodSpec }).spec)
  if (resource === REPLICA_SETS) yield* checkReplicaSet(object as ReplicaSet)
}

function* checkReplicaSet({ spec }: ReplicaSet): Generator<FieldCause> {
  if (spec.replicas < 0) yield wrong('spec.replicas', spec.replicas, 'must be greater than or equal to 0')
  if (spec.selector === undefined) yield required('spec.selector', '')
  else {
    const labels = spec.template.metadata?.labels ?? {}
    if (!selects(spec.selector, labels))
      yield wrong('spec.template.metadata.labels', labels, '`selector` does not match template `labels`')
    for (const [key, value] of Object.entries(labels)) yield* checkLabel('spec.template.labels', key, value)
  }
  yield* checkPodSpec('spec.template.spec', spec.template.spec)
  if (spec.template.spec.restartPolicy !== 'Always')
    yield {
      reason: 'FieldValueNotSupported',
      field: 'spec.template.spec.restartPolicy',
      message: `Unsupported value: "${spec.template.spec.restartPolicy}": supported values: "Always"`,
    }
}

function* checkPodSpec(field: string, { containers }: PodSpec): Generator<FieldCause> {
  if (containers.length === 0) yield required(`${field}.containers`, '')
  for (const [index, { name, image }] of containers.entries()) {
    const place = `${field}.containers[${index}]`
    if (name === undefined) yield required(`${place}.name`, '')
    else if (!LABEL.test(name) || name.length > LABEL_CHARS_MAX) yield wrong(`${place}.name`, name, LABEL_RULE)
    if (image === undefined || image === '') yield required(`${place}.image`, '')
  }
}

function required(field: string, why: string): FieldCause {
  return { reason: 'FieldValueRequired', field, message: why === '' ? 'Required value' : `Required value: ${why}` }
}

function wrong(field: string, value: unknown, why: string): FieldCause {
  return { reason: 'FieldValueInvalid', field, message: `Invalid value: ${JSON.stringify(value)}: ${why}` }
}
