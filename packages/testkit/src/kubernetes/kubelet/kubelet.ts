import type { StoreEvent } from '../object-store.ts'
import type { Pod } from '../objects.ts'
import { PODS } from '../resources.ts'
import { PodWorker } from './pod-worker.ts'
import type { KubeletTools } from './tools.ts'

/** Runs the pods of all nodes. */
export class Kubelet {
  readonly #tools: KubeletTools
  /** The pod workers, keyed by pod UID. */
  readonly #workers = new Map<string, { readonly worker: PodWorker; readonly node: string }>()
  /** The nodes whose kubelet is unreachable. */
  readonly #lost = new Set<string>()
  readonly #unsubscribe: () => void

  constructor(tools: KubeletTools) {
    this.#tools = tools
    this.#unsubscribe = tools.store.subscribe(event => this.#hear(event))
  }

  workerOf({ metadata }: Pod): PodWorker | undefined {
    return this.#workers.get(metadata.uid)?.worker
  }

  /** Disconnects a node. Its pods keep running, but their status is no longer reported. */
  lose(node: string): void {
    this.#lost.add(node)
    for (const one of this.#workers.values()) if (one.node === node) one.worker.cutOff()
  }

  find(node: string): void {
    this.#lost.delete(node)
    for (const one of this.#workers.values()) if (one.node === node) one.worker.reconnect()
    for (const pod of this.#tools.store.list<Pod>(PODS)) this.#look(pod)
  }

  /** Stops all pods. */
  async stop(): Promise<void> {
    this.#unsubscribe()
    await Promise.all([...this.#workers.values()].map(({ worker }) => worker.terminate(0)))
  }

  #hear({ type, resource, object }: StoreEvent): void {
    if (resource !== PODS) return
    if (type !== 'DELETED') this.#look(object as Pod)
    // The pod was deleted without a grace period, so its containers must stop.
    else void this.#end(object as Pod, 0)
  }

  #look(pod: Pod): void {
    const { uid, deletionTimestamp, deletionGracePeriodSeconds = 0 } = pod.metadata
    const node = pod.spec.nodeName
    if (node === undefined || this.#lost.has(node)) return
    if (deletionTimestamp !== undefined) void this.#end(pod, deletionGracePeriodSeconds * 1_000)
    else if (!this.#workers.has(uid)) {
      // Add a placeholder first: creating the worker updates the pod, which calls this handler again and would
      // otherwise start a second worker.
      this.#workers.set(uid, { node, worker: undefined as unknown as PodWorker })
      this.#workers.set(uid, { node, worker: new PodWorker(pod, this.#tools) })
    }
  }

  async #end(pod: Pod, graceMs: number): Promise<void> {
    const found = this.#workers.get(pod.metadata.uid)
    if (found === undefined) return
    await found.worker.terminate(graceMs)
    this.#workers.delete(pod.metadata.uid)
  }
}
