// Writes the Secret objects of each ReplicaSet or task. It never reads a Secret, so Waiter needs no permission for that.
import { schedulerError } from '@waiter/schedulers'
import type { ApiClient } from '../api/api-client.ts'
import { hasReason, hasStatus, unlessGone } from '../api/api-error.ts'
import { collectionPath, type ObjectName, objectPath } from '../api/paths.ts'
import { linksSecretName, secretName } from '../spec/names.ts'

const API_VERSIONS = { ReplicaSet: 'apps/v1', Pod: 'v1' } as const
const NAMES = { token: secretName, links: linksSecretName } as const
const PARTS = ['token', 'links'] as const

type Values = Readonly<Record<string, string>>
type Owner = ObjectName & { readonly labels: object }

/** The secrets of a pod's token, and the keys of its links. Each has a Secret of its own, unless it is undefined. */
export type PodSecrets = { readonly [Part in (typeof PARTS)[number]]?: Values | undefined }

export function hasSecrets({ token, links }: PodSecrets): boolean {
  return token !== undefined || links !== undefined
}

/**
 * Creates or replaces the Secrets of a ReplicaSet, or of a task's pod.
 *
 * @param uid the uid of that owner, once it exists. Kubernetes then deletes the Secrets with it.
 */
export async function writeSecrets(
  api: ApiClient,
  set: Owner,
  secrets: PodSecrets,
  uid?: string,
  kind: keyof typeof API_VERSIONS = 'ReplicaSet',
): Promise<void> {
  const ownerReferences = uid === undefined ? [] : [{ apiVersion: API_VERSIONS[kind], kind, name: set.name, uid }]
  for (const part of PARTS) {
    const values = secrets[part]
    if (values !== undefined) await put(api, placeOf(set, part), { labels: set.labels, ownerReferences }, values)
  }
}

async function put(api: ApiClient, place: ObjectName, metadata: object, values: Values): Promise<void> {
  const data = Object.entries(values).map(([name, value]) => [name, Buffer.from(value).toString('base64')])
  const object = {
    apiVersion: 'v1',
    kind: 'Secret',
    type: 'Opaque',
    metadata: { ...place, ...metadata },
    data: Object.fromEntries(data),
  }
  const replace = (): Promise<unknown> => api.replace(objectPath('secrets', place), object)
  try {
    if ((await unlessGone(replace())) !== undefined) return
    await api.create(collectionPath('secrets', place.namespace), object).catch(error => {
      // The client repeats a call whose response was lost.
      if (hasReason(error, 'AlreadyExists')) return replace()
      throw error
    })
  } catch (error) {
    if (!hasStatus(error, 403)) throw error
    const advice = / quota: /.test((error as Error).message)
      ? 'Ask for a larger quota of Secrets.'
      : 'For secrets and links, Waiter needs the verbs create, update and delete on secrets in this namespace.'
    throw schedulerError('WTR_SECRETS_UNAVAILABLE', `${(error as Error).message} ${advice}`, error)
  }
}

/** Deletes the Secrets of a task, or of a ReplicaSet that could not be created. */
export async function deleteSecrets(api: ApiClient, set: ObjectName): Promise<void> {
  for (const part of PARTS) await unlessGone(api.delete(objectPath('secrets', placeOf(set, part))))
}

function placeOf({ namespace, name }: ObjectName, part: keyof PodSecrets): ObjectName {
  return { namespace, name: NAMES[part](name) }
}
