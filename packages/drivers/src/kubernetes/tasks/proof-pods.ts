import { nameProofPod, PROOF_LABEL } from '@waiter/applications'
import { BoundedMap, type Clock, type Millis } from '@waiter/base'
import type { ProofContainer, ServiceDefinition } from '@waiter/services'
import type { ApiClient } from '../api/api-client.ts'
import { unlessGone } from '../api/api-error.ts'
import type { Container, ObjectList, Pod } from '../api/objects.ts'
import { collectionPath, objectPath } from '../api/paths.ts'
import { namespaceOf } from '../spec/access.ts'
import { fitOwnContainers } from '../spec/fit-limit-ranges.ts'
import type { ReplicaSetSpecOptions } from '../spec/replica-set-spec.ts'
import { findLimitRanges } from '../write/limit-ranges.ts'
import { describeKeeper } from './task-pod-spec.ts'

/** A proof holds for this long after its pod was created. A caller who still waits then gives another. */
const PROOF_MS_MAX = 5 * 60_000
const PROOFS_MAX = 1_000
const SWEPT_PODS_MAX = 20

interface ProofPodsOptions {
  readonly api: ApiClient
  readonly clock: Pick<Clock, 'wallMs'>
  specOptions(): ReplicaSetSpecOptions
}

/** Checks the pods by which callers prove that they may create pods in a namespace. A new leader asks for a new proof. */
export class ProofPods {
  readonly #options: ProofPodsOptions
  /** When each accepted proof expires, by the path of its pod. */
  readonly #untilMs = new BoundedMap<string, Millis>(PROOFS_MAX)

  constructor(options: ProofPodsOptions) {
    this.#options = options
  }

  /** The proof pod gets the image and size of the keeper, so a namespace that admits the task also admits its proof. */
  async findMissing(id: string, { effective }: ServiceDefinition): Promise<ProofContainer | null> {
    const { api, specOptions } = this.#options
    const namespace = namespaceOf(effective, specOptions())
    if (await this.#accept(id, namespace)) return null
    const containers = [describeKeeper(effective, specOptions()) as Container]
    const ranges = (await findLimitRanges(api, namespace)) ?? []
    const { image, resources } = fitOwnContainers({ containers }, ranges).containers![0]!
    return { image, resources }
  }

  /** Deletes the pod at once, because it counts against the quota that the task needs. */
  async #accept(id: string, namespace: string): Promise<boolean> {
    const { api, clock } = this.#options
    const path = objectPath('pods', { namespace, name: nameProofPod(id) })
    const isValid = (): boolean => clock.wallMs() < (this.#untilMs.get(path) ?? 0)
    if (isValid()) return true
    const pod = await unlessGone(api.get<Pod>(path))
    // A controller creates pods with its own rights, and not with those of the caller.
    if (pod === undefined || !isProofPod(pod)) return false
    await unlessGone(api.delete(path, {}))
    this.#untilMs.setNewest(path, expiryOf(pod))
    // If this fails, the next proof tries again.
    await this.#sweep(namespace).catch(() => undefined)
    return isValid()
  }

  /** Deletes the proofs of clients that were killed before they could present them. */
  async #sweep(namespace: string): Promise<void> {
    const { api, clock } = this.#options
    const query = { labelSelector: PROOF_LABEL, limit: String(SWEPT_PODS_MAX) }
    const { items } = await api.get<ObjectList<Pod>>(collectionPath('pods', namespace), query)
    for (const pod of items ?? [])
      if (isProofPod(pod) && expiryOf(pod) < clock.wallMs())
        await unlessGone(api.delete(objectPath('pods', { namespace, name: pod.metadata.name }), {}))
  }
}

function isProofPod({ metadata, spec }: Pod): boolean {
  return !metadata.ownerReferences?.length && (spec?.schedulingGates ?? []).some(({ name }) => name === PROOF_LABEL)
}

function expiryOf({ metadata }: Pod): Millis {
  return Date.parse(metadata.creationTimestamp ?? '') + PROOF_MS_MAX
}
