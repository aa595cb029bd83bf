import type { Millis } from '@waiter/base'
import {
  OBJECT_API_VERSION,
  OBJECT_KIND,
  OBJECT_PLURAL,
  type ObjectName,
  objectTokenName,
  TOKEN_BODY_LIMITS,
} from '@waiter/services'
import type { TokenObject } from '@waiter/services/objects'
import { type ObjectEvent, type ObjectStatus, RETRY_ANNOTATION } from '@waiter/status/objects'
import type { ApiClient } from '../api/api-client.ts'
import { hasStatus } from '../api/api-error.ts'
import type { KubeObject, ObjectList } from '../api/objects.ts'
import { collectionPath } from '../api/paths.ts'
import { ANNOTATIONS } from '../spec/names.ts'

const GROUP_PATH = `/apis/${OBJECT_API_VERSION}`

export interface WaiterToken extends KubeObject {
  readonly spec?: unknown
  readonly status?: ObjectStatus
}

/** The parts of an object that Waiter keeps in memory. */
export interface KnownObject extends TokenObject {
  readonly token: string
  readonly generation: number
  readonly resourceVersion: string
  readonly status: ObjectStatus
  readonly showsOutput: boolean
  /** The task of a release step that the user wants to run again. */
  readonly taskToRetry: string | undefined
}

export function objectsPath(namespace: string): string {
  return `${GROUP_PATH}/namespaces/${encodeURIComponent(namespace)}/${OBJECT_PLURAL}`
}

export function readObject(namespace: string, { metadata, spec = {}, status = {} }: WaiterToken): KnownObject {
  const { name, uid, generation = 0, resourceVersion } = metadata
  const json = JSON.stringify(spec)
  // An oversized spec is refused for its length alone, so its content need not be kept.
  const specJson = json.length > TOKEN_BODY_LIMITS.charsMax ? ' '.repeat(TOKEN_BODY_LIMITS.charsMax + 1) : json
  const token = objectTokenName({ namespace, name })
  const showsOutput = metadata.annotations?.[ANNOTATIONS.showOutput] === 'true'
  const taskToRetry = metadata.annotations?.[RETRY_ANNOTATION]
  return { namespace, name, token, uid, generation, resourceVersion, specJson, status, showsOutput, taskToRetry }
}

/**
 * Reads an object with a consistent read. It uses a list, because a GET answers 404 for a missing definition as well as
 * for a missing object.
 */
export async function fetchObject(api: ApiClient, { namespace, name }: ObjectName): Promise<KnownObject | undefined> {
  const query = { fieldSelector: `metadata.name=${name}` }
  const { items } = await api.get<ObjectList<WaiterToken>>(objectsPath(namespace), query)
  const object = items?.find(({ metadata }) => metadata.name === name)
  return object && readObject(namespace, object)
}

/**
 * Returns true unless the CustomResourceDefinition is missing or being deleted. While Kubernetes deletes a definition
 * and its objects, discovery lists the resource without the verb `create`. Discovery needs no cluster-wide right.
 */
export async function isDefinitionIntact(api: ApiClient): Promise<boolean> {
  try {
    const { resources } = await api.get<{ resources?: readonly { name: string; verbs?: string[] }[] }>(GROUP_PATH)
    return resources?.find(({ name }) => name === OBJECT_PLURAL)?.verbs?.includes('create') === true
  } catch (error) {
    if (hasStatus(error, 404)) return false
    throw error
  }
}

/** Replaces the status, unless the object has changed. So a deposed leader cannot overwrite a newer status. */
export async function writeStatus(api: ApiClient, object: KnownObject, status: ObjectStatus): Promise<KnownObject> {
  const { namespace, name, resourceVersion } = object
  const removed = Object.fromEntries(Object.keys(object.status).map(key => [key, null]))
  const path = `${objectsPath(namespace)}/${encodeURIComponent(name)}/status`
  const patch = { metadata: { resourceVersion }, status: { ...removed, ...status } }
  return readObject(namespace, await api.patch<WaiterToken>(path, patch))
}

/** Records an Event of an object. Its name comes from the object's version, so a repeated call adds no second one. */
export async function writeEvent(api: ApiClient, object: KnownObject, event: ObjectEvent, atMs: Millis): Promise<void> {
  const { namespace, name, uid, resourceVersion } = object
  const time = new Date(atMs).toISOString()
  await api.create(collectionPath('events', namespace), {
    apiVersion: 'v1',
    kind: 'Event',
    metadata: { name: `${name}.${resourceVersion}.${event.reason.toLowerCase()}` },
    involvedObject: { apiVersion: OBJECT_API_VERSION, kind: OBJECT_KIND, namespace, name, uid },
    ...event,
    source: { component: 'waiter' },
    firstTimestamp: time,
    lastTimestamp: time,
    count: 1,
  })
}
