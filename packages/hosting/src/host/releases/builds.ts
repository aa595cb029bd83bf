import { hash, randomBytes } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { join } from 'node:path'
import { OwnerShares, WaiterError } from '@waiter/base'
import { Lanes } from '@waiter/drivers/process-parts'
import { buildFailed, buildInterrupted, listBuildInputs } from '@waiter/drivers/tasks'
import { BUILD_LIMITS, type ReleaseId } from '@waiter/releases'
import type { PlatformBuilds } from '@waiter/schedulers'
import type { BuildEvent, BuildOrder, BuildResult, EngineOrder, HostOrder, RunningTask } from '@waiter/services'
import { runArchiveJob } from './archive-worker.ts'
import type { BuildCaches } from './build-caches.ts'
import { BuildProgress } from './build-progress.ts'
import type { BuildTasks } from './build-tasks.ts'
import type { HeldDirectory } from './release-directories.ts'
import { describeHostTrouble, type ReleaseHost } from './release-host.ts'
import { nameDirectory, nameTenant } from './release-place.ts'

/** The limit on builds that run at once on a host. */
export const BUILDS_RUNNING_MAX: number = 2
/** The limits on builds that run or wait on a host, in all and for one owner. */
export const BUILDS_MAX: number = 32
export const BUILDS_PER_OWNER_MAX: number = 8
/** The file that Waiter adds to a built release, so that other inputs give another release id. */
const INPUTS_FILE = '.waiter-build'

/** A build that runs or waits. */
export interface Build {
  readonly owner: string
  readonly progress: BuildProgress
  readonly signal: AbortSignal
  /** Runs the costly part of the build when the host has room for it. */
  inLane<T>(task: () => Promise<T>): Promise<T>
}

interface KnownBuild extends Build {
  describe(): RunningTask
  stop(reason: WaiterError): void
}

/** The port through which orders reach the host's container engine. */
export interface EngineBuilder {
  /** @throws WaiterError WTR_NO_ENGINE if the engine does not answer */
  requireEngine(): Promise<void>
  run(order: EngineOrder, build: Build): Promise<BuildResult>
}

/** The kinds of orders that a host takes. */
export interface BuildOffer {
  readonly builder?: EngineBuilder | undefined
  /** Present while this node leads. */
  readonly platforms?: PlatformBuilds | undefined
  /** False if no command may run on the host outside of a container. */
  readonly allowsCommands?: boolean | undefined
}

/** Runs builds on this host. The same inputs are built once: a client joins a running build, or gets the stored result. */
export class Builds {
  readonly #host: ReleaseHost
  readonly #lanes = new Lanes(BUILDS_RUNNING_MAX)
  /** The builds that run or wait, by owner and hash of their inputs. */
  readonly #builds = new Map<string, KnownBuild>()
  readonly #runs = new Set<Promise<void>>()
  readonly #tasks: BuildTasks
  readonly #caches: BuildCaches

  constructor(host: ReleaseHost, tasks: BuildTasks, caches: BuildCaches) {
    this.#host = host
    this.#tasks = tasks
    this.#caches = caches
  }

  /**
   * Starts or joins a build, and yields its events. The last one is its result.
   *
   * @throws WaiterError WTR_NO_ACCOUNT, WTR_NO_ENGINE or WTR_BUILD_BUSY before the first event; another host may take
   * the build then
   */
  async *follow(order: HostOrder, signal: AbortSignal, offer: BuildOffer = {}): AsyncGenerator<BuildEvent> {
    const { inputs, work } = await this.#admit(order, offer)
    this.#host.signal.throwIfAborted()
    // A router that has stopped waiting has asked another host, which then runs the build.
    if (signal.aborted) return
    const key = `${order.owner} ${inputs}`
    const known = this.#builds.get(key)
    yield* (known?.signal.aborted === false ? known : this.#begin(key, order, work)).progress.follow(signal)
  }

  list(): readonly RunningTask[] {
    return Array.from(this.#builds.values(), build => build.describe())
  }

  /** Makes a build fail, so that its client does not ask again. @param why completes "The build was stopped, because" */
  stop(id: string, why: string): void {
    for (const build of this.#builds.values())
      if (build.describe().id === id) build.stop(buildFailed(`The build was stopped, because ${why}.`))
  }

  /** Resolves when all builds have ended. */
  async settled(): Promise<void> {
    await Promise.all(this.#runs)
  }

  /** Checks that this host can take an order. Returns the hash of its inputs, and the function that carries it out. */
  async #admit(
    order: HostOrder,
    { builder, platforms, allowsCommands }: BuildOffer,
  ): Promise<{ inputs: string; work: Work }> {
    const { hostId, findIdentity } = this.#host
    if ('platform' in order) {
      if (platforms === undefined) throw buildInterrupted(`the host ${hostId} does not lead`)
      return {
        inputs: hash('sha256', JSON.stringify({ ...order, commit: undefined })),
        work: build => platforms.run(order, build),
      }
    }
    if ('command' in order) {
      if (allowsCommands === false)
        throw buildFailed(
          `The host ${hostId} runs only containers (scheduler-config.containers.allow-commands). Add a Dockerfile.`,
        )
      await findIdentity(order.user)
      return { inputs: this.#hashInputs(order), work: build => this.#run(order, build) }
    }
    if (builder === undefined) {
      const message = `The host ${hostId} has no container engine. An administrator must set scheduler-config.containers.`
      throw new WaiterError(message, { code: 'WTR_NO_ENGINE', status: 503 })
    }
    await builder.requireEngine()
    return { inputs: hash('sha256', JSON.stringify(order)), work: build => builder.run(order, build) }
  }

  #begin(key: string, order: HostOrder, work: Work): Build {
    const { hostId, clock, log } = this.#host
    const { owner } = order
    const owners = Array.from(this.#builds.values(), build => build.owner)
    const shares = new OwnerShares(BUILDS_MAX, owners)
    if (!shares.hasRoom(owner) || shares.heldBy(owner) >= BUILDS_PER_OWNER_MAX) {
      const message = `Too many builds are waiting on the host ${hostId}. It takes ${BUILDS_PER_OWNER_MAX} of one user, and its users share ${BUILDS_MAX}. Try again later. To see them: waiter tasks list`
      throw new WaiterError(message, { code: 'WTR_BUILD_BUSY', status: 503, retryable: true })
    }
    const stopping = new AbortController()
    const stop = (reason: WaiterError): void => stopping.abort(reason)
    const progress = new BuildProgress(clock, () => stop(buildInterrupted('no client followed it')))
    const signal = AbortSignal.any([this.#host.signal, stopping.signal])
    let state: RunningTask['state'] = 'running'
    const inLane = <T>(task: () => Promise<T>): Promise<T> => {
      if (!this.#lanes.hasRoom(owner)) progress.print('Waiting for other builds to finish.\n')
      state = 'waiting'
      return this.#lanes.run(owner, signal, () => {
        state = 'running'
        return task()
      })
    }
    const id = `build-${randomBytes(6).toString('hex')}`
    const facts = { id, token: order.token, user: order.user, client: owner, host: hostId, sinceMs: clock.wallMs() }
    const describe = (): RunningTask => ({ ...facts, kind: 'build', state })
    const build = { owner, progress, signal, inLane, describe, stop }
    this.#builds.set(key, build)
    const run = work(build)
      .catch((cause): BuildResult => {
        const { code, message, retryable, details } = describeHostTrouble(this.#host, 'build the release', cause)
        const source = 'source' in order ? order.source : undefined
        log.info({ token: order.token, source, code, why: message }, 'a build failed')
        const { exitCode } = details
        const exit = typeof exitCode === 'number' && { 'exit-code': exitCode }
        return { kind: 'failed', code, message, retryable, ...exit }
      })
      .then(result => {
        this.#runs.delete(run)
        if (this.#builds.get(key) === build) this.#builds.delete(key)
        progress.finish(result)
      })
    this.#runs.add(run)
    return build
  }

  async #run(order: BuildOrder, build: Build): Promise<BuildResult> {
    const { signal } = build
    const { directories, releases, findIdentity } = this.#host
    const { inputsHash, name, release } = await this.#findEarlier(order)
    if (release !== undefined) return { kind: 'built', release, cached: true }
    return await build.inLane(() =>
      directories.claims.hold(name, signal, async (claim): Promise<BuildResult> => {
        // Another control process of this host may have built it while this one waited for the claim.
        const meanwhile = await releases.findBuilt(inputsHash, order.owner)
        if (meanwhile !== undefined) return { kind: 'built', release: meanwhile, cached: true }
        const held = { name, claim, identity: await findIdentity(order.user) }
        try {
          return { kind: 'built', release: await this.#build(order, build, held, inputsHash), cached: false }
        } catch (error) {
          await directories.discard(name, claim, true)
          throw error
        } finally {
          this.#host.sweep()
        }
      }),
    )
  }

  /** Looks for an earlier result. If it works only at the path of another host, this host's path becomes an input. */
  async #findEarlier(order: BuildOrder, root?: string): Promise<Earlier> {
    const { directories, releases } = this.#host
    const inputsHash = this.#hashInputs(order, root)
    const name = nameDirectory(nameTenant(order.token, order.user), inputsHash)
    const release = await releases.findBuilt(inputsHash, order.owner)
    const path = release && (await this.#host.findRecord(release))?.build?.path
    const isUsable = root !== undefined || path === undefined || path === directories.folders.choose(name, path)
    return isUsable ? { inputsHash, name, release } : await this.#findEarlier(order, directories.folders.list()[0])
  }

  async #build(
    order: BuildOrder,
    { progress, signal }: Build,
    held: HeldDirectory,
    inputsHash: string,
  ): Promise<ReleaseId> {
    const { directories, releases, hostId, architecture, log } = this.#host
    const { token, source, user } = order
    const { identity, claim } = held
    log.info({ token, source, user }, 'starting a build')
    progress.start(hostId)
    await directories.unpack(held, await releases.get(source, signal), user, signal)
    const directory = directories.pathOf(held.name)
    const onOutput = (text: string): void => progress.print(text)
    const archive = join(claim.path, 'result.tar.gz')
    const task = { kind: 'pack', identity, limits: BUILD_LIMITS, extraFiles: { [INPUTS_FILE]: inputsHash } } as const
    const { dependsOnPath, content } = await directories.disk.watch(signal, async signal => {
      const cached = { order, held, signal, tell: (line: string) => progress.print(`${line}\n`) }
      await this.#caches.use(cached, home => this.#tasks.run({ order, held, home, signal, onOutput }))
      const last = this.#caches.findRelease(order)
      const earlier = last && (await releases.get(last, signal).catch(() => undefined))?.path
      return await runArchiveJob({ task, archive, earlier, directory, claim, signal })
    })
    const facts = { source, directoryName: inputsHash, architecture, ...(dependsOnPath && { path: directory }) }
    const release = await releases.addBuilt(readLazily(archive), order.owner, facts, content)
    directories.markReady(held, release)
    log.info({ token, source, release }, 'built a release')
    await this.#caches.noteRelease(order, release)
    return release
  }

  #hashInputs(order: BuildOrder, root = ''): string {
    return hash('sha256', JSON.stringify(listBuildInputs(order, [this.#host.architecture, root])))
  }
}

type Work = (build: Build) => Promise<BuildResult>

interface Earlier {
  readonly inputsHash: string
  /** The name of the build's directory. */
  readonly name: string
  readonly release: ReleaseId | undefined
}

/** Opens the file only when it is read, so that a refusal before that leaves no open descriptor. */
export async function* readLazily(path: string): AsyncGenerator<Uint8Array> {
  yield* createReadStream(path)
}
