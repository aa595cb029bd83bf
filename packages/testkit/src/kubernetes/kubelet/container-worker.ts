import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { CancelTimer } from '@waiter/base'
import { timestamp } from '../object-store.ts'
import type { Container, ContainerEnd, ContainerState, ContainerStatus, Pod } from '../objects.ts'
import { type ContainerExit, type RunningContainer, startNothing, startProcess } from './container-process.ts'
import { startServer } from './container-server.ts'
import { expand, resolveEnvironment } from './environment.ts'
import type { FakeImage } from './images.ts'
import { probeOnce } from './probe.ts'
import type { KubeletTools } from './tools.ts'
import { locateMounts, mountVolumes } from './volumes.ts'

const BACK_OFF_FIRST_MS = 10_000
const BACK_OFF_MS_MAX = 300_000
/** The restart backoff is reset after a container has run for this long. */
const BACK_OFF_RESET_MS = 600_000
const TERMINATION_MESSAGE_CHARS_MAX = 2_048

export interface ContainerWorkerOptions {
  readonly tools: KubeletTools
  readonly pod: Pod
  readonly container: Container
  readonly ip: string
  /** An init container is not restarted after it has succeeded. */
  readonly isInit?: boolean
  readonly onChange: () => void
}

/** Runs one container of a pod, restarts it when it exits, and reports its status. */
export class ContainerWorker {
  readonly #options: ContainerWorkerOptions
  readonly #stopped = new AbortController()
  #status: ContainerStatus
  #running: RunningContainer | undefined
  #cancelKill: CancelTimer | undefined
  #backOffMs = 0
  /** The termination reason to report, if the exit status alone does not show it. */
  #endReason: string | undefined

  constructor(options: ContainerWorkerOptions) {
    this.#options = options
    const { name, image } = options.container
    const state = { waiting: { reason: 'ContainerCreating' } }
    this.#status = { name, image, imageID: '', ready: false, started: false, restartCount: 0, state, lastState: {} }
  }

  get status(): ContainerStatus {
    return this.#status
  }

  get pid(): number | undefined {
    return this.#running?.pid
  }

  /** Resolves when the container has ended and will not be restarted. */
  async run(): Promise<void> {
    await this.#runAll()
    this.#cancelKill?.()
  }

  async #runAll(): Promise<void> {
    while (!this.#isStopped) {
      const image = await this.#pull()
      if (image === undefined) break
      const end = await this.#runOnce(image)
      if (end === undefined) continue
      const isLast = this.#isStopped || !this.#isRestarted(end)
      this.#set({ state: { terminated: end }, ready: false, started: false })
      if (isLast) return
      await this.#backOff(end)
    }
    if (this.#status.state.terminated === undefined) {
      const now = this.#now()
      const reason = 'ContainerStatusUnknown'
      this.#set({ state: { terminated: { exitCode: 137, reason, startedAt: now, finishedAt: now } } })
    }
  }

  /** Sends SIGTERM, and SIGKILL after the grace period. */
  stop(graceMs: number): void {
    this.#stopped.abort()
    this.#cancelKill?.()
    if (this.#running === undefined) return
    if (graceMs > 0) this.#running.signal('SIGTERM')
    this.#cancelKill = this.#options.tools.clock.schedule(graceMs, () => this.#running?.signal('SIGKILL'))
  }

  /** Kills the container. The pod's restart policy decides whether it restarts. */
  kill(reason: string | undefined): void {
    this.#endReason = reason
    this.#running?.signal('SIGKILL')
  }

  logFile(restart: number = this.#status.restartCount): string {
    const { tools, pod, container } = this.#options
    return join(tools.directory, pod.metadata.uid, container.name, `${restart}.log`)
  }

  get #isStopped(): boolean {
    return this.#stopped.signal.aborted
  }

  get #root(): string {
    return join(this.#options.tools.directory, this.#options.pod.metadata.uid, 'root')
  }

  #now(): string {
    return timestamp(this.#options.tools.clock.wallMs())
  }

  #isRestarted({ exitCode }: ContainerEnd): boolean {
    const { restartPolicy = 'Always' } = this.#options.pod.spec
    if (this.#options.isInit && exitCode === 0) return false
    return restartPolicy === 'Always' || (restartPolicy === 'OnFailure' && exitCode !== 0)
  }

  /** Pulls the image, and retries until it succeeds. Returns undefined if the pod is stopped first. */
  async #pull(): Promise<FakeImage | undefined> {
    const { tools, container } = this.#options
    const { image, imagePullPolicy } = container
    for (let delayMs = BACK_OFF_FIRST_MS; !this.#isStopped; delayMs = Math.min(delayMs * 2, BACK_OFF_MS_MAX)) {
      const found = Object.hasOwn(tools.images, image) ? tools.images[image] : undefined
      if (found !== undefined) return found
      if (imagePullPolicy === 'Never') {
        const message = `Container image "${image}" is not present with pull policy of Never`
        this.#set({ state: { waiting: { reason: 'ErrImageNeverPull', message } } })
      } else {
        const error = `failed to pull and unpack image "${image}": failed to resolve reference "${image}": ${image}: not found`
        this.#set({ state: { waiting: { reason: 'ErrImagePull', message: error } } })
        // A real kubelet alternates between ErrImagePull and ImagePullBackOff.
        await this.#pause(1_000)
        const message = `Back-off pulling image "${image}": ErrImagePull: ${error}`
        if (!this.#isStopped) this.#set({ state: { waiting: { reason: 'ImagePullBackOff', message } } })
      }
      await this.#pause(delayMs)
    }
    return undefined
  }

  /** Runs the container once. Returns undefined if it could not be set up. */
  async #runOnce(image: FakeImage): Promise<ContainerEnd | undefined> {
    const { tools, pod, container } = this.#options
    if (!mountVolumes(tools.store, pod, container, this.#root)) {
      await this.#pause(BACK_OFF_FIRST_MS)
      return undefined
    }
    let environment: Record<string, string>
    try {
      environment = resolveEnvironment(tools.store, this.#podWithAddress(pod), container)
    } catch (error) {
      this.#set({ state: { waiting: { reason: 'CreateContainerConfigError', message: (error as Error).message } } })
      await this.#pause(BACK_OFF_FIRST_MS)
      return undefined
    }
    const startedAt = this.#now()
    const startedMs = tools.clock.wallMs()
    const containerID = `containerd://${pod.metadata.uid}-${container.name}-${this.#status.restartCount}`
    let running: RunningContainer
    try {
      running = await this.#start(image, environment)
    } catch (error) {
      const message = describeStartError(image, container, error as Error)
      this.#set({ state: { waiting: { reason: 'RunContainerError', message } } })
      return { exitCode: 128, reason: 'StartError', message, startedAt, finishedAt: this.#now(), containerID }
    }
    this.#running = running
    // The pod may have been deleted while the process started.
    if (this.#isStopped) running.signal('SIGKILL')
    const needsProbe = container.readinessProbe !== undefined && image !== 'no-process'
    const imageID = `sha256:${container.image}`
    this.#set({ state: { running: { startedAt } }, started: true, ready: !needsProbe, containerID, imageID })
    const ended = new AbortController()
    if (needsProbe) void this.#probe(ended.signal)
    const exit = await running.ended
    ended.abort()
    this.#running = undefined
    if (tools.clock.wallMs() - startedMs > BACK_OFF_RESET_MS) this.#backOffMs = 0
    return { ...this.#describeExit(exit), startedAt, finishedAt: this.#now(), containerID }
  }

  #describeExit({ exitCode, signal }: ContainerExit): Pick<ContainerEnd, 'exitCode' | 'signal' | 'reason' | 'message'> {
    const reason = this.#endReason ?? (exitCode === 0 ? 'Completed' : 'Error')
    this.#endReason = undefined
    const showsLog = exitCode !== 0 && this.#options.container.terminationMessagePolicy === 'FallbackToLogsOnError'
    const log = showsLog && existsSync(this.logFile()) ? readFileSync(this.logFile(), 'utf8') : ''
    const message = log.slice(-TERMINATION_MESSAGE_CHARS_MAX)
    return { exitCode, ...(signal === undefined ? {} : { signal }), reason, ...(message === '' ? {} : { message }) }
  }

  #podWithAddress(pod: Pod): Pod {
    return { ...pod, status: { ...pod.status, podIP: this.#options.ip } }
  }

  async #start(image: FakeImage, environment: Record<string, string>): Promise<RunningContainer> {
    if (image === 'no-process') return startNothing()
    const { pod, container, ip } = this.#options
    const directory = this.#root
    if ('serve' in image) {
      if (image.startMs) await this.#pause(image.startMs)
      const listener = image.serve({ pod, env: environment, root: directory })
      const options = { host: ip, port: Number(environment.PORT), ignoresSigterm: image.ignoresSigterm }
      return listener === undefined ? startNothing() : await startServer(listener, options)
    }
    const all = {
      PATH: process.env.PATH ?? '/usr/bin:/bin',
      HOME: directory,
      HOSTNAME: pod.metadata.name,
      KUBERNETES_SERVICE_HOST: 'kubernetes.invalid',
      ...image.env,
      ...environment,
      ...locateMounts(environment, container, directory),
      POD_IP: ip,
      // The test's cleanup finds leftover container processes by searching their environments for this variable.
      WAITER_SANDBOX: directory,
    }
    const [program, ...args] = image.command
    const command = (container.command ?? (program === undefined ? [] : [program])).map(word => expand(word, all))
    // If the container sets its own command, the image's arguments are not used.
    const rest = container.args?.map(word => expand(word, all)) ?? (container.command === undefined ? args : [])
    return await startProcess({
      command: [...command, ...rest],
      directory: join(directory, container.workingDir ?? ''),
      environment: all,
      logFile: this.logFile(),
    })
  }

  async #probe(ended: AbortSignal): Promise<void> {
    const { container, ip } = this.#options
    const probe = container.readinessProbe ?? {}
    const { failureThreshold = 3, successThreshold = 1, periodSeconds = 10 } = probe
    await this.#pause((probe.initialDelaySeconds ?? 0) * 1_000, ended)
    let [successes, failures] = [0, 0]
    while (!ended.aborted) {
      const isGood = await probeOnce(probe, container, ip)
      if (ended.aborted) return
      successes = isGood ? successes + 1 : 0
      failures = isGood ? 0 : failures + 1
      if (successes >= successThreshold && !this.#status.ready) this.#set({ ready: true })
      // Stop TCP probes once an in-process server is ready, because it keeps its port open until the container ends.
      if (this.#status.ready && this.pid === undefined && probe.tcpSocket !== undefined) return
      if (failures >= failureThreshold && this.#status.ready) this.#set({ ready: false })
      await this.#pause(periodSeconds * 1_000, ended)
    }
  }

  /** Waits before a restart. The first restart is immediate, and the delay grows with each later one. */
  async #backOff(end: ContainerEnd): Promise<void> {
    const { pod, container } = this.#options
    if (this.#backOffMs > 0) {
      await this.#pause(1_000)
      const seconds = this.#backOffMs / 1_000
      const { name, namespace, uid } = pod.metadata
      const message = `back-off ${formatSeconds(seconds)} restarting failed container=${container.name} pod=${name}_${namespace}(${uid})`
      if (!this.#isStopped)
        this.#set({ state: { waiting: { reason: 'CrashLoopBackOff', message } }, lastState: { terminated: end } })
    }
    await this.#pause(Math.max(this.#backOffMs, 1_000))
    this.#backOffMs = Math.min(Math.max(BACK_OFF_FIRST_MS, this.#backOffMs * 2), BACK_OFF_MS_MAX)
    if (!this.#isStopped)
      this.#status = { ...this.#status, restartCount: this.#status.restartCount + 1, lastState: { terminated: end } }
  }

  #set(change: Partial<ContainerStatus> & { readonly state?: ContainerState }): void {
    this.#status = { ...this.#status, ...change }
    this.#options.onChange()
  }

  /** Waits for `delayMs` times the time scale, or until the container is stopped or `ended` aborts. */
  #pause(delayMs: number, ended: AbortSignal = this.#stopped.signal): Promise<void> {
    const { clock, timeScale } = this.#options.tools
    return new Promise(resolve => {
      if (ended.aborted) {
        resolve()
        return
      }
      const finish = (): void => {
        cancelTimer()
        ended.removeEventListener('abort', finish)
        resolve()
      }
      const cancelTimer = clock.schedule(delayMs * timeScale, finish)
      ended.addEventListener('abort', finish)
    })
  }
}

function describeStartError(image: FakeImage, { command }: Container, error: Error): string {
  const program = command?.[0] ?? (image === 'no-process' || 'serve' in image ? '' : image.command[0])
  const isMissing = (error as NodeJS.ErrnoException).code === 'ENOENT'
  const why = isMissing ? 'executable file not found in $PATH' : error.message
  return `failed to create containerd task: failed to create shim task: OCI runtime create failed: runc create failed: unable to start container process: exec: "${program}": ${why}: unknown`
}

/** Formats a duration as Go does: `10s`, `2m40s`. */
function formatSeconds(seconds: number): string {
  return seconds < 60 ? `${seconds}s` : `${Math.floor(seconds / 60)}m${seconds % 60}s`
}
