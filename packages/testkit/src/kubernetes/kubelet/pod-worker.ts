import { timestamp } from '../object-store.ts'
import type { Condition, ContainerStatus, Pod, PodStatus } from '../objects.ts'
import { withCondition } from '../pod-conditions.ts'
import { PODS } from '../resources.ts'
import { ContainerWorker } from './container-worker.ts'
import type { KubeletTools } from './tools.ts'

/** Runs one pod from its first container to its deletion. */
export class PodWorker {
  readonly ip: string
  readonly #pod: Pod
  readonly #tools: KubeletTools
  readonly #containers: readonly ContainerWorker[]
  readonly #initContainers: readonly ContainerWorker[]
  readonly #ended: Promise<unknown>
  #isTerminating = false
  /** True once every container has ended and will not restart. */
  #isOver = false
  /** True while the pod's node is disconnected. The pod keeps running, but reports nothing. */
  #isCutOff = false

  constructor(pod: Pod, tools: KubeletTools) {
    this.#pod = pod
    this.#tools = tools
    this.ip = tools.addresses.take()
    const common = { tools, pod, ip: this.ip, onChange: () => this.#publish() }
    this.#containers = pod.spec.containers.map(container => new ContainerWorker({ ...common, container }))
    this.#initContainers = (pod.spec.initContainers ?? [])
      .filter(({ restartPolicy }) => restartPolicy !== 'Always')
      .map(container => new ContainerWorker({ ...common, container, isInit: true }))
    this.#publish()
    this.#ended = this.#run()
  }

  /** Runs the init containers one after the other, and then the others together. */
  async #run(): Promise<void> {
    for (const container of this.#initContainers) {
      await container.run()
      if (container.status.state.terminated?.exitCode !== 0) this.#stop(0)
    }
    await Promise.all(this.#containers.map(container => container.run()))
    this.#isOver = true
    this.#publish()
  }

  #stop(graceMs: number): void {
    for (const container of [...this.#initContainers, ...this.#containers]) container.stop(graceMs)
  }

  get containers(): readonly ContainerWorker[] {
    return this.#containers
  }

  /** Stops the containers. Resolves when all have exited and the pod has been removed from the store. */
  async terminate(graceMs: number): Promise<void> {
    this.#stop(graceMs)
    if (this.#isTerminating) {
      await this.#ended
      return
    }
    this.#isTerminating = true
    await this.#ended
    this.#tools.addresses.release(this.ip)
    const current = this.#find()
    if (current === undefined || this.#isCutOff) return
    const { store } = this.#tools
    const metadata = { ...current.metadata, deletionGracePeriodSeconds: 0 }
    const last = store.replace(PODS, { ...current, metadata })
    store.remove(PODS, last)
  }

  /** Simulates an eviction under node pressure: the containers are killed, and the pod stays in phase `Failed`. */
  evict(message: string): void {
    const current = this.#find()
    if (current === undefined) return
    const status: PodStatus = { ...current.status, phase: 'Failed', reason: 'Evicted', message }
    this.cutOff()
    this.#tools.store.replace(PODS, { ...current, status })
    this.#stop(0)
  }

  cutOff(): void {
    this.#isCutOff = true
  }

  reconnect(): void {
    this.#isCutOff = false
    this.#publish()
  }

  #find(): Pod | undefined {
    const { namespace = '', name, uid } = this.#pod.metadata
    const current = this.#tools.store.get<Pod>(PODS, namespace, name)
    return current?.metadata.uid === uid ? current : undefined
  }

  #publish(): void {
    const current = this.#find()
    if (current === undefined || this.#isCutOff) return
    const statuses = this.#containers.map(({ status }) => status)
    const now = timestamp(this.#tools.clock.wallMs())
    const status: PodStatus = {
      ...current.status,
      phase: choosePhase(statuses, this.#isOver),
      containerStatuses: statuses,
      ...(this.#initContainers.length > 0 && { initContainerStatuses: this.#initContainers.map(one => one.status) }),
      hostIP: this.#tools.addresses.host,
      startTime: current.status.startTime ?? now,
      // A pod gets its IP address as soon as its sandbox exists.
      ...(statuses.some(({ state }) => state.waiting?.reason === 'ContainerCreating')
        ? {}
        : { podIP: this.ip, podIPs: [{ ip: this.ip }] }),
    }
    let next: Pod = { ...current, status }
    for (const condition of listConditions(statuses)) next = withCondition(next, condition, now)
    this.#tools.store.replace(PODS, next)
  }
}

function choosePhase(statuses: readonly ContainerStatus[], isOver: boolean): PodStatus['phase'] {
  if (isOver) return statuses.every(({ state }) => state.terminated?.exitCode === 0) ? 'Succeeded' : 'Failed'
  const hasStarted = ({ state, lastState }: ContainerStatus): boolean =>
    state.waiting === undefined || lastState.terminated !== undefined || state.waiting.reason === 'RunContainerError'
  return statuses.every(hasStarted) ? 'Running' : 'Pending'
}

function listConditions(statuses: readonly ContainerStatus[]): Condition[] {
  const unready = statuses.filter(({ ready }) => !ready).map(({ name }) => name)
  const isReady = unready.length === 0
  const why = { reason: 'ContainersNotReady', message: `containers with unready status: [${unready.join(' ')}]` }
  const status = isReady ? 'True' : 'False'
  const detail = isReady ? {} : why
  return [
    { type: 'Initialized', status: 'True' },
    { type: 'Ready', status, ...detail },
    { type: 'ContainersReady', status, ...detail },
  ]
}
