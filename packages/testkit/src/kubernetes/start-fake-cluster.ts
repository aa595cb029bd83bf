import { mkdtempSync, writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Clock } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import { makeCertificate, type TestCertificate } from '../certificates.ts'
import { type WaitOptions, within } from '../wait.ts'
import { startGuard } from '../waiter/guard.ts'
import { ApiServer } from './api/api-server.ts'
import type { Outcome, RefusalOptions } from './api/faults.ts'
import type { SeededFaultOptions } from './api/seeded-faults.ts'
import type { Right } from './api/users.ts'
import { Writes } from './api/writes.ts'
import { GarbageCollector } from './controllers/garbage.ts'
import { GPU, PodBinder } from './controllers/pod-binder.ts'
import { ReplicaSetController } from './controllers/replica-sets.ts'
import { AddressPool } from './kubelet/address-pool.ts'
import type { FakeImages } from './kubelet/images.ts'
import { Kubelet } from './kubelet/kubelet.ts'
import { readLog } from './kubelet/read-log.ts'
import { ObjectStore, timestamp } from './object-store.ts'
import type { Labels, Node, Pod, ReplicaSet } from './objects.ts'
import { withCondition } from './pod-conditions.ts'
import { NAMESPACES, NODES, PODS, REPLICA_SETS } from './resources.ts'

export interface FakeNode {
  readonly name: string
  readonly cpus?: number
  readonly memory?: string
  readonly pods?: number
  readonly gpus?: number
  readonly labels?: Labels
  /** The keys of the node's `NoSchedule` taints. */
  readonly taints?: readonly string[]
}

export interface FakeClusterOptions {
  /** The available images by name. Others cannot be pulled. */
  readonly images?: FakeImages
  /** The cluster's nodes. The default is one large node. */
  readonly nodes?: readonly FakeNode[]
  /** The factor by which backoff delays and probe periods are multiplied. Grace periods are not scaled. */
  readonly timeScale?: number
  readonly clock?: Clock
  /** The delay before the controllers see the next change. */
  readonly lagMs?: () => number
}

const TIME_SCALE = 0.02

/** A Kubernetes cluster in this process: an API server on loopback, its controllers, and pods as local processes. */
export class FakeCluster implements AsyncDisposable {
  readonly store: ObjectStore
  readonly api: ApiServer
  /** The file for `KUBECONFIG`. */
  readonly kubeconfigPath: string
  readonly url: string
  /** The token of a user with all permissions. */
  readonly token: string
  readonly #certificate: TestCertificate
  readonly #addresses: AddressPool
  readonly #kubelet: Kubelet
  readonly #clock: Clock
  readonly #parts: readonly { stop(): void }[]
  readonly #directory: string
  readonly #guard: { dismiss(): void }

  private constructor(options: FakeClusterOptions, addresses: AddressPool, certificate: TestCertificate) {
    const { clock = systemClock, images = {}, timeScale = TIME_SCALE, lagMs } = options
    this.#addresses = addresses
    this.#clock = clock
    this.#certificate = certificate
    this.#directory = mkdtempSync(join(tmpdir(), 'waiter-kubernetes-'))
    this.#guard = startGuard(this.#directory, true)
    const store = new ObjectStore(() => clock.wallMs())
    this.store = store
    this.#kubelet = new Kubelet({ store, clock, addresses, images, directory: this.#directory, timeScale })
    const logOf = (pod: Pod, query: URLSearchParams): Promise<Buffer> =>
      readLog(pod, this.#kubelet.workerOf(pod), query)
    this.api = new ApiServer({ store, clock, certificate, readLog: logOf })
    const writes = new Writes(store, () => clock.wallMs())
    this.#parts = [
      new GarbageCollector(store, clock),
      new PodBinder(store, clock),
      new ReplicaSetController({ store, writes, clock, ...(lagMs === undefined ? {} : { lagMs }) }),
    ]
    for (const name of ['default', 'kube-system']) this.createNamespace(name)
    for (const node of options.nodes ?? [{ name: 'node-1' }]) this.addNode(node)
    this.url = `https://${addresses.host}:${API_PORT}`
    this.token = this.api.users.add('admin', () => true)
    this.kubeconfigPath = join(this.#directory, 'kubeconfig')
    writeFileSync(this.kubeconfigPath, this.kubeconfig(), { mode: 0o600 })
  }

  static async start(options: FakeClusterOptions): Promise<FakeCluster> {
    const addresses = await AddressPool.claim()
    const cluster = new FakeCluster(options, addresses, await makeCertificate({ names: [addresses.host] }))
    await cluster.startApi()
    return cluster
  }

  /** Returns a kubeconfig that authenticates with this token. */
  kubeconfig(token: string = this.token): string {
    const authority = Buffer.from(this.#certificate.cert).toString('base64')
    return JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'fake', cluster: { server: this.url, 'certificate-authority-data': authority } }],
      users: [{ name: 'user', user: { token } }],
      contexts: [{ name: 'fake', context: { cluster: 'fake', user: 'user', namespace: 'default' } }],
      'current-context': 'fake',
    })
  }

  /** Adds a user with the given permissions, and returns the user's token. */
  addUser(name: string, may: Right): string {
    return this.api.users.add(name, may)
  }

  createNamespace(name: string): void {
    const metadata = { name, labels: { 'kubernetes.io/metadata.name': name } }
    const status = { phase: 'Active' }
    this.store.create(NAMESPACES, { apiVersion: 'v1', kind: 'Namespace', metadata, status } as never)
  }

  addNode({ name, cpus = 1_000, memory = '4Ti', pods = 100_000, gpus = 0, labels = {}, taints = [] }: FakeNode): void {
    const now = timestamp(this.#clock.wallMs())
    const amounts = { cpu: String(cpus), memory, pods: String(pods), [GPU]: String(gpus) }
    this.store.create<Node>(NODES, {
      apiVersion: 'v1',
      kind: 'Node',
      metadata: { name, labels: { 'kubernetes.io/hostname': name, 'kubernetes.io/os': 'linux', ...labels } },
      spec: { taints: taints.map(key => ({ key, effect: 'NoSchedule' })) },
      status: {
        capacity: amounts,
        allocatable: amounts,
        conditions: [{ type: 'Ready', status: 'True', reason: 'KubeletReady', lastTransitionTime: now }],
        addresses: [{ type: 'InternalIP', address: this.#addresses.host }],
      },
    })
  }

  /** Lists the pods of one namespace, or of all namespaces. */
  pods(namespace = ''): Pod[] {
    return this.store.list<Pod>(PODS, namespace)
  }

  replicaSets(namespace = ''): ReplicaSet[] {
    return this.store.list<ReplicaSet>(REPLICA_SETS, namespace)
  }

  /**
   * Calls `look` now and after every object change, and resolves with its first result other than undefined or false.
   */
  async until<T>(look: () => T | undefined | false, what: string, options?: WaitOptions): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const check = (): void => {
      try {
        const found = look()
        if (found !== undefined && found !== false) resolve(found)
      } catch (error) {
        reject(error as Error)
      }
    }
    const unsubscribe = this.store.subscribe(check)
    check()
    try {
      return await within(promise, what, options)
    } finally {
      unsubscribe()
    }
  }

  /** Makes all requests fail, or those that the options select. A 429 is sent as plain text. */
  refuse(outcome: Outcome, options?: RefusalOptions): void {
    this.api.faults.refuse(outcome, options)
  }

  /** Injects bursts of 429 and 5xx, lost responses, and watches that end, stall or expire. */
  injectFaults(options: SeededFaultOptions): void {
    this.api.faults.inject(options)
  }

  /** Clears the faults set by `refuse` and `injectFaults`. */
  accept(): void {
    this.api.faults.accept()
  }

  /** Simulates SIGTERM on the API server: new connections are refused, and open watches stay open but send nothing. */
  stopApi(): void {
    this.api.shutDown()
  }

  /** Simulates SIGKILL on the API server, which breaks all connections. */
  async killApi(): Promise<void> {
    await this.api.kill()
  }

  async startApi(): Promise<void> {
    await this.api.listen(this.#addresses.host, API_PORT)
  }

  /** Ends every watch with a 410. No watch can resume from an earlier version. */
  expireWatches(): void {
    this.store.forgetHistory()
    this.api.watches.expireAll()
  }

  /** Kills a pod's container. The reason `OOMKilled` simulates an out-of-memory kill. */
  killContainer(pod: Pod, reason?: 'OOMKilled', name: string = pod.spec.containers[0]?.name ?? ''): void {
    const containers = this.#kubelet.workerOf(pod)?.containers ?? []
    containers.find(({ status }) => status.name === name)?.kill(reason)
  }

  evict(pod: Pod, message: string): void {
    this.#kubelet.workerOf(pod)?.evict(message)
  }

  /**
   * Disconnects a node's kubelet. Its pods become unready, but keep serving.
   * @returns a function that reconnects it
   */
  loseNode(name: string): () => void {
    const now = timestamp(this.#clock.wallMs())
    this.#kubelet.lose(name)
    for (const pod of this.pods())
      if (pod.spec.nodeName === name)
        this.store.replace(PODS, withCondition(pod, { type: 'Ready', status: 'False' }, now))
    return () => this.#kubelet.find(name)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const part of this.#parts) part.stop()
    await this.#kubelet.stop()
    await this.api.kill()
    this.#addresses.close()
    await rm(this.#directory, { recursive: true, force: true })
    this.#guard.dismiss()
  }
}

/**
 * The fake API server's port. It lies below both the ephemeral port range and the ranges that Waiter's tests claim, so
 * that neither can take it.
 */
const API_PORT = 10_443

/** Starts a dedicated cluster for a test: `await using cluster = await startFakeCluster({ images })`. */
export async function startFakeCluster(options: FakeClusterOptions = {}): Promise<FakeCluster> {
  return await FakeCluster.start(options)
}
