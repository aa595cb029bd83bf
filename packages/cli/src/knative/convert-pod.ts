import { APP_CONTAINER, inspectPodParameters, isJsonObject, type JsonObject } from '@waiter/services'
import type { ConvertedContainer } from './convert-container.ts'
import { type Fields, withoutEmpty } from './fields.ts'

const NOT_ALLOWED = '`pod-template` does not allow this field or its value'
/**
 * The pod fields that are lists of independent entries. If a token may not contain one entry, only that entry is
 * dropped, not the whole list.
 */
const LISTS = new Set(['volumes', 'env', 'envFrom'])
/** The same for maps of independent entries. */
const MAPS = new Set(['securityContext', 'capabilities', 'lifecycle', 'resources', 'requests', 'limits'])
/** The fields whose quantities Kubernetes also takes as numbers. A pod template needs them in quotes. */
const QUANTITIES = new Set(['cpu', 'memory', 'ephemeral-storage', 'sizeLimit', 'divisor'])
/** The name that Knative gives a serving container that has none. */
const KNATIVE_CONTAINER = 'user-container'

type Fits = (part: JsonObject) => boolean

export interface PodParts {
  readonly app: ConvertedContainer | undefined
  readonly sidecars: readonly Fields[]
  /** The labels and annotations of the pods. */
  readonly metadata: JsonObject
}

/**
 * Converts the pod-specific fields. Call it last, because every field that has not become a parameter goes into
 * `pod-template`, if it is allowed there.
 */
export function convertPod(pod: Fields, { app, sidecars, metadata }: PodParts): JsonObject {
  const parameters = {
    'service-account': convertServiceAccount(pod),
    'node-selector': pod.map('nodeSelector').value,
    tolerations: pod.maps('tolerations').map(({ value }) => value),
  }
  const initContainers = pod.maps('initContainers')
  if (runsAsNonRoot(pod) === true)
    for (const container of [...(app ? [app.fields] : []), ...sidecars, ...initContainers]) noteRoot(container)
  // Other fields that are false have their default, and are left out.
  const hostUsers = pod.value.hostUsers === false ? { hostUsers: false } : {}
  const spec = copyAllowed(pod, part => isAllowed({ spec: part }))
  const volumes = new Set(((spec.volumes ?? []) as JsonObject[]).map(({ name }) => name))
  const copyOthers = (containers: readonly Fields[], prefix: string): JsonObject[] =>
    containers.map((container, index) => {
      // Generate a name for a sidecar that has none, as Knative does.
      const name = container.text('name') ?? APP_CONTAINER
      const base = { name: name === APP_CONTAINER ? `${prefix}-${index + 1}` : name, image: container.text('image') }
      noteMemoryLimit(container)
      return { ...base, ...copyContainer(container, base, volumes) }
    })
  const own = app === undefined ? {} : copyApp(app, volumes)
  const containers = [
    ...(Object.keys(own).length === 0 ? [] : [{ name: APP_CONTAINER, ...own }]),
    ...copyOthers(sidecars, 'sidecar'),
  ]
  const whole = withoutEmpty({ ...spec, containers, initContainers: copyOthers(initContainers, 'init') })
  const renamed = mapValues({ ...whole, ...hostUsers }, (key, value) =>
    key === 'containerName' && value === (app?.name ?? KNATIVE_CONTAINER) ? APP_CONTAINER : value,
  )
  return withoutEmpty({ ...parameters, 'pod-template': withoutEmpty({ metadata, spec: renamed }) })
}

/** Whether a pod template may have these fields without an administrator's `extra-pod-fields`. */
export function isAllowed(template: JsonObject): boolean {
  return inspectPodParameters({ 'pod-template': quoteQuantities(template) }).problems.length === 0
}

function convertServiceAccount(pod: Fields): string | undefined {
  const account = pod.text('serviceAccountName') ?? pod.text('serviceAccount')
  const isMounted = pod.value.automountServiceAccountToken
  pod.skip('serviceAccount', 'automountServiceAccountToken')
  if (isMounted === false && account)
    pod.note(['automountServiceAccountToken'], 'Waiter mounts the API token of a `service-account`')
  if (isMounted === true && !account)
    pod.note(['automountServiceAccountToken'], 'add `service-account: default` to get the API token')
  return account || undefined
}

function runsAsNonRoot({ value: { securityContext } }: Fields): unknown {
  return isJsonObject(securityContext) ? securityContext.runAsNonRoot : undefined
}

function noteRoot(container: Fields): void {
  if (runsAsNonRoot(container) === false)
    container.note([], 'it may not run as root, because `runAsNonRoot` of the pod holds for every container')
}

function noteMemoryLimit(container: Fields): void {
  const { resources } = container.value
  if (isJsonObject(resources) && isJsonObject(resources.limits) && resources.limits.memory !== undefined) return
  container.remark(
    ['resources'],
    'a sidecar or init container without a memory limit gets its request, or else `mem`, as one',
  )
}

/** Copies the remaining fields of the main container. Variables with known values are already in `env`. */
function copyApp(app: ConvertedContainer, volumes: ReadonlySet<unknown>): JsonObject {
  const base = { name: APP_CONTAINER }
  const fits: Fits = part => isAllowed({ spec: { containers: [{ ...base, ...part }] } })
  const env = app.env.flatMap(({ from, variable }) => {
    if (fits({ env: [variable] })) return [quoteQuantities(variable)]
    from.note([], NOT_ALLOWED)
    return []
  })
  const requests = copyAllowed(app.requests, part => fits({ resources: { requests: part } }))
  const limits = withoutEmpty({
    cpu: app.cpuLimit,
    ...copyAllowed(app.limits, part => fits({ resources: { limits: part } })),
  })
  const resources = withoutEmpty({ requests, limits })
  return withoutEmpty({ env, ...copyContainer(app.fields, base, volumes), resources })
}

function copyContainer(container: Fields, base: JsonObject, volumes: ReadonlySet<unknown>): JsonObject {
  container.skip('terminationMessagePath', 'terminationMessagePolicy')
  const fits: Fits = part => isAllowed({ spec: { containers: [{ ...base, ...part }] } })
  const mounts = keep(container.maps('volumeMounts'), ({ name }) => volumes.has(name), 'its volume is left out')
  const volumeMounts = mounts.filter(mount => fits({ volumeMounts: [mount] }))
  if (volumeMounts.length < mounts.length) container.note(['volumeMounts'], NOT_ALLOWED)
  return withoutEmpty({ ...copyAllowed(container, fits), volumeMounts })
}

/** Copies the unconverted fields that `fits` allows in a pod template. The others are reported as unconverted. */
function copyAllowed(fields: Fields, fits: Fits): JsonObject {
  const copy = fields.remainingKeys.map(key => {
    if (LISTS.has(key)) return [key, keep(fields.maps(key), item => fits({ [key]: [item] }))]
    if (MAPS.has(key)) return [key, copyAllowed(fields.map(key), part => fits({ [key]: part }))]
    if (!fits({ [key]: fields.value[key] })) return [key, undefined]
    fields.skip(key)
    return [key, fields.value[key]]
  })
  fields.end(NOT_ALLOWED)
  return quoteQuantities(withoutEmpty(Object.fromEntries(copy)))
}

function keep(items: readonly Fields[], fits: Fits, reason = NOT_ALLOWED): JsonObject[] {
  return items.flatMap(item => {
    if (fits(item.value)) return [item.value]
    item.note([], reason)
    return []
  })
}

function quoteQuantities(map: JsonObject): JsonObject {
  return mapValues(map, (key, value) => (QUANTITIES.has(key) && typeof value === 'number' ? String(value) : value))
}

/** Copies a map, and lets `change` replace the values at any depth. */
function mapValues(map: JsonObject, change: (key: string, value: unknown) => unknown): JsonObject {
  return JSON.parse(JSON.stringify(map, change))
}
