import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../packages/testkit/src/index.ts'
import type { KubernetesClient } from '../../packages/testkit/src/kubernetes/index.ts'
import type { PodLife } from './pod-seconds.ts'

const WATCHES_MAX = 100
const REWATCH_MS = 1_000
const WAIT = { everyMs: 100, timeoutMs: 900_000 }

export interface ContainerStatus {
  readonly name: string
  readonly ready?: boolean
  readonly restartCount?: number
  readonly containerID?: string
  readonly resources?: { readonly requests?: { readonly cpu?: string } }
}

export interface Pod {
  readonly metadata: { name: string; namespace: string; uid: string; deletionTimestamp?: string }
  readonly spec: { nodeName?: string }
  readonly status: { phase: string; podIP?: string; containerStatuses?: readonly ContainerStatus[] }
}

export function isRunning({ metadata, status }: Pod): boolean {
  return status.phase === 'Running' && metadata.deletionTimestamp === undefined
}

export interface SeenPod extends PodLife {
  readonly pod: Pod
}

/** Follows all pods of the cluster. In both systems, the name of a pod begins with that of its service. */
export class Pods {
  readonly #client: KubernetesClient
  readonly #seen = new Map<string, SeenPod>()
  #failure: unknown
  #isStopped = false

  constructor(client: KubernetesClient) {
    this.#client = client
    this.#watch().catch(error => {
      this.#failure = error
    })
  }

  /** Begins no further watch. The present one ends with the client. */
  stop(): void {
    this.#isStopped = true
  }

  /** Leaves out pods that never got a node, such as the gated replacements in Waiter's scale-down. */
  livesOf(prefix: string): SeenPod[] {
    return this.#find(prefix).filter(({ pod }) => pod.spec.nodeName !== undefined)
  }

  /** Lists the pods that exist, including terminating ones. */
  of(prefix: string): Pod[] {
    return this.#find(prefix).flatMap(({ pod, goneMs }) => (Number.isFinite(goneMs) ? [] : pod))
  }

  runningIn(namespace: string): Pod[] {
    return this.of('').filter(pod => pod.metadata.namespace === namespace && isRunning(pod))
  }

  async until(what: string, isMet: () => boolean, timeoutMs = WAIT.timeoutMs): Promise<void> {
    await eventually(() => this.#failure !== undefined || isMet() || undefined, what, { ...WAIT, timeoutMs })
    if (this.#failure !== undefined) throw this.#failure
  }

  /** Waits until the system has deleted these pods, and shortens their grace period. No measurement covers this time. */
  async clear(prefix: string): Promise<void> {
    const isDeleted = (pod: Pod): boolean => pod.metadata.deletionTimestamp !== undefined
    await this.until(`the deletion of the pods ${prefix}…`, () => this.of(prefix).every(isDeleted))
    for (const { namespace, name } of this.of(prefix).map(pod => pod.metadata))
      await this.#client.call('DELETE', `/api/v1/namespaces/${namespace}/pods/${name}?gracePeriodSeconds=1`)
    await this.until(`the end of the pods ${prefix}…`, () => this.of(prefix).length === 0)
  }

  #find(prefix: string): SeenPod[] {
    if (this.#failure !== undefined) throw this.#failure
    return [...this.#seen.values()].filter(({ pod }) => pod.metadata.name.startsWith(prefix))
  }

  /** The API server ends a watch after some time, or if its reader falls behind. The next one continues from there. */
  async #watch(): Promise<void> {
    let version = await this.#list()
    for (let count = 0; count < WATCHES_MAX && !this.#isStopped; count++)
      try {
        for await (const { type, object } of this.#client.watch(`/api/v1/pods?watch=true&resourceVersion=${version}`)) {
          if (type === 'ERROR') throw new Error(`The watch of the pods has failed: ${JSON.stringify(object)}`)
          version = String(object.metadata?.['resourceVersion'])
          this.#record(object as unknown as Pod, type === 'DELETED')
        }
      } catch (error) {
        // An overloaded API server may drop the connection.
        if ((error as NodeJS.ErrnoException).code !== 'ECONNRESET') throw error
        await sleep(REWATCH_MS)
      }
    if (!this.#isStopped) throw new Error(`The watch of the pods has ended ${WATCHES_MAX} times.`)
  }

  /**
   * Records the existing pods in one step, and returns the version of that list. A watch would bring them one by one,
   * and a measurement could then begin with only some of a system's pods.
   */
  async #list(): Promise<string> {
    const { status, text, body } = await this.#client.call('GET', '/api/v1/pods')
    if (status !== 200) throw new Error(`Kubernetes answered the list of the pods with ${status}: ${text}`)
    const { items, metadata } = body as unknown as { items: Pod[]; metadata: { resourceVersion: string } }
    for (const pod of items) this.#record(pod, false)
    return metadata.resourceVersion
  }

  #record(pod: Pod, isGone: boolean): void {
    const nowMs = performance.now()
    const { createdMs = nowMs, deletedMs = Infinity } = this.#seen.get(pod.metadata.uid) ?? {}
    this.#seen.set(pod.metadata.uid, {
      pod,
      createdMs,
      deletedMs: isGone || pod.metadata.deletionTimestamp !== undefined ? Math.min(deletedMs, nowMs) : Infinity,
      goneMs: isGone ? nowMs : Infinity,
    })
  }
}
