import type { ObjectStore } from '../object-store.ts'
import type { Container, DataObject, EnvironmentVariable, KeyReference, Pod } from '../objects.ts'
import { CONFIG_MAPS, type Resource, SECRETS } from '../resources.ts'

/**
 * Resolves a container's environment variables. Throws the kubelet's error message if a referenced object or key is
 * missing.
 */
export function resolveEnvironment(store: ObjectStore, pod: Pod, container: Container): Record<string, string> {
  const { namespace = '' } = pod.metadata
  const environment: Record<string, string> = {}
  for (const { prefix = '', secretRef, configMapRef } of container.envFrom ?? []) {
    const resource = secretRef === undefined ? CONFIG_MAPS : SECRETS
    const reference = secretRef ?? configMapRef
    if (reference === undefined) continue
    const found = readData(store, resource, namespace, reference)
    for (const [key, value] of Object.entries(found ?? {})) environment[`${prefix}${key}`] = value
  }
  for (const variable of container.env ?? []) {
    const value = resolveValue(store, pod, variable)
    if (value === undefined) continue
    // The kubelet expands references only in a literal `value`.
    environment[variable.name] = variable.valueFrom === undefined ? expand(value, environment) : value
  }
  return environment
}

/** Expands `$(NAME)` to a previously defined variable, and `$$` to a dollar sign. */
export function expand(text: string, environment: Readonly<Record<string, string>>): string {
  return text.replace(/\$\$|\$\(([^()\s]+)\)/g, (whole, name: string | undefined) => {
    if (name === undefined) return '$'
    return environment[name] ?? whole
  })
}

function resolveValue(store: ObjectStore, pod: Pod, { value, valueFrom }: EnvironmentVariable): string | undefined {
  if (valueFrom === undefined) return value ?? ''
  const { fieldRef, secretKeyRef, configMapKeyRef } = valueFrom
  if (fieldRef !== undefined) return readField(pod, fieldRef.fieldPath)
  const reference = secretKeyRef ?? configMapKeyRef
  if (reference === undefined) return undefined
  return readKey(store, secretKeyRef === undefined ? CONFIG_MAPS : SECRETS, pod.metadata.namespace ?? '', reference)
}

function readKey(store: ObjectStore, resource: Resource, namespace: string, reference: KeyReference) {
  const { name, key, optional = false } = reference
  const value = readData(store, resource, namespace, reference)?.[key]
  if (value === undefined && !optional)
    throw new Error(`couldn't find key ${key} in ${resource.kind} ${namespace}/${name}`)
  return value
}

export function readData(
  store: ObjectStore,
  resource: Resource,
  namespace: string,
  { name, optional = false }: { readonly name: string; readonly optional?: boolean },
): Readonly<Record<string, string>> | undefined {
  const found = store.get<DataObject>(resource, namespace, name)
  if (found === undefined) {
    if (optional) return undefined
    throw new Error(`${resource.kind.toLowerCase()} "${name}" not found`)
  }
  const entries = Object.entries(found.data ?? {})
  if (resource !== SECRETS) return found.data ?? {}
  return Object.fromEntries(entries.map(([key, value]) => [key, Buffer.from(value, 'base64').toString()]))
}

function readField({ metadata, spec, status }: Pod, path: string): string {
  const [, map, key] = /^metadata\.(labels|annotations)\['(.+)'\]$/.exec(path) ?? []
  if (map !== undefined && key !== undefined) return metadata[map as 'labels' | 'annotations']?.[key] ?? ''
  const fields: Readonly<Record<string, string | undefined>> = {
    'metadata.name': metadata.name,
    'metadata.namespace': metadata.namespace,
    'metadata.uid': metadata.uid,
    'spec.nodeName': spec.nodeName,
    'spec.serviceAccountName': spec.serviceAccountName ?? 'default',
    'status.podIP': status.podIP,
    'status.hostIP': status.hostIP,
  }
  return fields[path] ?? ''
}
