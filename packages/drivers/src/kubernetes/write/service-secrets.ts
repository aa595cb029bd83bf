import { schedulerError } from '@waiter/schedulers'
import type { OpenSecrets } from '@waiter/services'
import type { ApiClient } from '../api/api-client.ts'
import { hasReason, hasStatus, unlessGone } from '../api/api-error.ts'
import { collectionPath, type ObjectName, objectPath } from '../api/paths.ts'
import { secretName } from '../spec/names.ts'

const API_VERSIONS = { ReplicaSet: 'apps/v1', Pod: 'v1' } as const

/**
 * Writes the Secret objects from which pods get the secrets of their tokens, one for each ReplicaSet or task. It never reads a
 * Secret, so Waiter needs no permission for that.
 */
export class ServiceSecrets {
  readonly #api: ApiClient

  constructor(api: ApiClient) {
    this.#api = api
  }

  /**
   * Creates or replaces the Secret of a ReplicaSet, or of a task's pod.
   *
   * @param uid the uid of that owner, once it exists. Kubernetes then deletes the Secret with its owner.
   */
  async write(
    set: ObjectName & { readonly labels: object },
    { values }: Pick<OpenSecrets, 'values'>,
    uid?: string,
    kind: keyof typeof API_VERSIONS = 'ReplicaSet',
  ): Promise<void> {
    const place = placeOf(set)
    const ownerReferences = uid === undefined ? [] : [{ apiVersion: API_VERSIONS[kind], kind, name: set.name, uid }]
    const data = Object.entries(values).map(([name, value]) => [name, Buffer.from(value).toString('base64')])
    const object = {
      apiVersion: 'v1',
      kind: 'Secret',
      type: 'Opaque',
      metadata: { ...place, labels: set.labels, ownerReferences },
      data: Object.fromEntries(data),
    }
    const replace = (): Promise<unknown> => this.#api.replace(objectPath('secrets', place), object)
    try {
      if ((await unlessGone(replace())) !== undefined) return
      await this.#api.create(collectionPath('secrets', place.namespace), object).catch(error => {
        // The client repeats a call whose response was lost.
        if (hasReason(error, 'AlreadyExists')) return replace()
        throw error
      })
    } catch (error) {
      if (!hasStatus(error, 403)) throw error
      const advice = / quota: /.test((error as Error).message)
        ? 'Ask for a larger quota of Secrets.'
        : 'For secrets, Waiter needs the verbs create, update and delete on secrets in this namespace.'
      throw schedulerError('WTR_SECRETS_UNAVAILABLE', `${(error as Error).message} ${advice}`, error)
    }
  }

  /** Deletes the Secret of a task, or of a ReplicaSet that could not be created. */
  async delete(set: ObjectName): Promise<void> {
    await unlessGone(this.#api.delete(objectPath('secrets', placeOf(set))))
  }
}

function placeOf({ namespace, name }: ObjectName): ObjectName {
  return { namespace, name: secretName(name) }
}
