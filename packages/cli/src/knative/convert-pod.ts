import { APP_CONTAINER, inspectPodParameters, type JsonObject } from '@waiter/services'
import { type Fields, withoutEmpty } from './fields.ts'

const NOT_ALLOWED = '`pod-template` does not allow this field or its value'
/**
 * The pod fields that are lists of independent entries. If a token may not contain one entry, only that entry is
 * dropped, not the whole list.
 */
const LISTS = new Set(['volumes', 'env', 'envFrom'])

/**
 * Converts the pod-specific fields. Call it last, because every field that has not become a parameter goes into
 * `pod-template`, if it is allowed there.
 */
export function convertPod(pod: Fields, [app, ...sidecars]: readonly Fields[]): JsonObject {
  const parameters = {
    'service-account': pod.text('serviceAccountName'),
    'node-selector': pod.map('nodeSelector').value,
    tolerations: pod.maps('tolerations').map(({ value }) => value),
  }
  const initContainers = pod.maps('initContainers')
  const spec = copyAllowed(pod, isAllowed)
  const volumes = new Set(((spec.volumes ?? []) as JsonObject[]).map(({ name }) => name))
  const copyOthers = (containers: readonly Fields[], prefix: string): JsonObject[] =>
    containers.map((container, index) => {
      // Generate a name for a sidecar that has none, as Knative does.
      const name = container.text('name') ?? APP_CONTAINER
      const base = { name: name === APP_CONTAINER ? `${prefix}-${index + 1}` : name, image: container.text('image') }
      return { ...base, ...copyContainer(container, base, volumes) }
    })
  const own = app === undefined ? {} : copyApp(app, volumes)
  const containers = [
    ...(Object.keys(own).length === 0 ? [] : [{ name: APP_CONTAINER, ...own }]),
    ...copyOthers(sidecars, 'sidecar'),
  ]
  const whole = withoutEmpty({ ...spec, containers, initContainers: copyOthers(initContainers, 'init') })
  return withoutEmpty({ ...parameters, 'pod-template': withoutEmpty({ spec: whole }) })
}

/**
 * Tells the user which Kubernetes objects an administrator must allow the token to use, and how to select their
 * namespace.
 */
export function noteGrants(pod: Fields, body: JsonObject, namespace: string): void {
  const grants = new Set(inspectPodParameters(body).grants.map(({ kind, name }) => `${kind} ${name}`))
  if (grants.size === 0) return
  pod.note(
    [],
    `an administrator must grant ${[...grants].join(', ')} in scheduler-config.kubernetes.access; ` +
      `to use objects of the Service's namespace, add \`namespace: ${namespace}\``,
  )
}

/**
 * Copies the remaining fields of the main container. Plain variables are already in `env`; those from Secrets and other
 * sources stay in the container.
 */
function copyApp(app: Fields, volumes: ReadonlySet<unknown>): JsonObject {
  const base = { name: APP_CONTAINER }
  const references = app.maps('env').filter(variable => variable.has('valueFrom'))
  const env = keep(references, variable => isAllowed({ containers: [{ ...base, env: [variable] }] }))
  return withoutEmpty({ env, ...copyContainer(app, base, volumes) })
}

function copyContainer(container: Fields, base: JsonObject, volumes: ReadonlySet<unknown>): JsonObject {
  const fits = (part: JsonObject): boolean => isAllowed({ containers: [{ ...base, ...part }] })
  const mounts = keep(container.maps('volumeMounts'), ({ name }) => volumes.has(name), 'its volume is left out')
  const volumeMounts = mounts.filter(mount => fits({ volumeMounts: [mount] }))
  if (volumeMounts.length < mounts.length) container.note(['volumeMounts'], NOT_ALLOWED)
  return withoutEmpty({ ...copyAllowed(container, fits), volumeMounts })
}

/** Copies the unconverted fields that `fits` allows in a pod template. The others are reported as unconverted. */
function copyAllowed(fields: Fields, fits: (part: JsonObject) => boolean): JsonObject {
  const copy = fields.remainingKeys.map(key => {
    if (LISTS.has(key)) return [key, keep(fields.maps(key), item => fits({ [key]: [item] }))]
    if (key === 'securityContext') return [key, copyAllowed(fields.map(key), part => fits({ [key]: part }))]
    if (!fits({ [key]: fields.value[key] })) return [key, undefined]
    fields.skip(key)
    return [key, fields.value[key]]
  })
  fields.end(NOT_ALLOWED)
  return withoutEmpty(Object.fromEntries(copy))
}

function keep(items: readonly Fields[], fits: (item: JsonObject) => boolean, reason = NOT_ALLOWED): JsonObject[] {
  return items.flatMap(item => {
    if (fits(item.value)) return [item.value]
    item.note([], reason)
    return []
  })
}

function isAllowed(spec: JsonObject): boolean {
  return inspectPodParameters({ 'pod-template': { spec } }).problems.length === 0
}
