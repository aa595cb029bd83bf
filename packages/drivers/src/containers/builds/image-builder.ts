import { hash } from 'node:crypto'
import { pipeline } from 'node:stream'
import { createGzip } from 'node:zlib'
import { WaiterError } from '@waiter/base'
import { BUILD_LIMITS, formatBytes, type ReleaseId, writeBuildContext } from '@waiter/releases'
import {
  type BuildResult,
  type Dockerfile,
  type DockerfileOrder,
  type EngineOrder,
  type PullOrder,
  readDockerfile,
  renderDockerfile,
} from '@waiter/services'
import { buildFailed, describeTimeout } from '../../process/releases/build-errors.ts'
import { type Build, type EngineBuilder, readLazily } from '../../process/releases/builds.ts'
import { DiskGuard } from '../../process/releases/disk-guard.ts'
import type { ReleaseHost } from '../../process/releases/release-host.ts'
import type { EngineClient } from '../api/engine-client.ts'
import type { HostEngine } from '../host-engine.ts'
import type { HostImages } from '../images/host-images.ts'
import type { BuildLabels } from './build-labels.ts'
import type { BuiltImages } from './built-images.ts'
import { runEngineBuild } from './engine-build.ts'
import { choosePort, inspectImage } from './image-facts.ts'
import { Triggers } from './triggers.ts'

/** The lowest level is several times faster than the default, and a deployment waits for it. */
const GZIP_LEVEL = 1
const PROGRESS_EVERY_MS = 1_000
/** A router waits five seconds for a host to accept a build. */
const PING_MS = 3_000

export interface ImageBuilderParts {
  readonly engine: HostEngine
  readonly host: ReleaseHost
  readonly images: BuiltImages
  readonly labels: BuildLabels
  readonly pulls: Pick<HostImages, 'pull'>
  readonly pidsMax: number
}

/** A Dockerfile whose base images are in the engine. */
interface Prepared {
  readonly dockerfile: Dockerfile
  readonly ids: ReadonlyMap<string, string>
  readonly architecture: string
  readonly inputsHash: string
}

/** Builds a Dockerfile in this host's engine, and stores the image as a release. */
export class ImageBuilder implements EngineBuilder {
  readonly #parts: ImageBuilderParts & { readonly client: EngineClient }
  readonly #triggers: Triggers

  constructor(parts: ImageBuilderParts) {
    this.#parts = { ...parts, client: parts.engine.client }
    this.#triggers = new Triggers(parts.engine.client)
  }

  async requireEngine(): Promise<void> {
    await this.#parts.client.json({ method: 'GET', path: '/_ping', timeoutMs: PING_MS }).catch((cause: Error) => {
      const message = `The host ${this.#parts.host.hostId} cannot build or pull. ${cause.message}`
      throw new WaiterError(message, { code: 'WTR_NO_ENGINE', status: 503, cause })
    })
  }

  async run(order: EngineOrder, build: Build): Promise<BuildResult> {
    if ('image' in order) return await this.#resolve(order, build)
    const { releases, findRecord } = this.#parts.host
    const prepared = await this.#prepare(order, build)
    const findEarlier = async (): Promise<BuildResult | undefined> => {
      const release = await releases.findBuilt(prepared.inputsHash, order.owner)
      if (release === undefined) return undefined
      const port = (await findRecord(release))?.build?.image?.port
      return { kind: 'built', release, cached: true, ...(port !== undefined && { port }) }
    }
    return (
      (await findEarlier()) ??
      (await build.inLane(async () => (await findEarlier()) ?? this.#buildInTime(order, prepared, build)))
    )
  }

  async #resolve({ user, image }: PullOrder, build: Build): Promise<BuildResult> {
    const { pinned, facts } = await this.#pull(user, image, build)
    return { kind: 'pulled', image: pinned, ...choosePort(facts) }
  }

  async #pull(owner: string, reference: string, { progress, signal }: Build) {
    const { pulls, client, host } = this.#parts
    let nextMs = 0
    const onProgress = (text: string): void => {
      if (host.clock.nowMs() < nextMs) return
      nextMs = host.clock.nowMs() + PROGRESS_EVERY_MS
      progress.print(`${text}\n`)
    }
    const { id, pinned } = await pulls.pull({ owner, reference, signal, onProgress })
    return { id, pinned, facts: await inspectImage(client, id, signal) }
  }

  /** Pulls the base images. Their ids are inputs, so a tag that has moved leads to a new build. */
  async #prepare(order: DockerfileOrder, build: Build): Promise<Prepared> {
    const { token, user, source } = order
    const read = readDockerfile(order.dockerfile, order.env)
    if (!read.ok) throw buildFailed(`Line ${read.error.line} of the Dockerfile: ${read.error.message}`)
    const dockerfile = read.value
    const ids = new Map<string, string>()
    for (const reference of dockerfile.images) {
      ids.set(reference, (await this.#pull(user, reference, build)).id)
    }
    const { architecture } = await this.#parts.client.version()
    const inputs = [token, user, source, dockerfile.steps, dockerfile.args, [...ids], architecture]
    return { dockerfile, ids, architecture, inputsHash: hash('sha256', JSON.stringify(inputs)) }
  }

  async #buildInTime(order: DockerfileOrder, prepared: Prepared, build: Build): Promise<BuildResult> {
    const { clock, buildMsMax, directories } = this.#parts.host
    const late = new AbortController()
    const cancelTimer = clock.schedule(buildMsMax, () => late.abort(describeTimeout(buildMsMax)))
    try {
      const { DockerRootDir = directories.root } = await this.#parts.client.json<{ DockerRootDir?: string }>({
        method: 'GET',
        path: '/info',
        signal: build.signal,
      })
      return await directories.disk.watch(AbortSignal.any([build.signal, late.signal]), signal =>
        new DiskGuard(DockerRootDir).watch(signal, signal => this.#build(order, prepared, { ...build, signal })),
      )
    } finally {
      cancelTimer()
    }
  }

  async #build(order: DockerfileOrder, prepared: Prepared, { progress, signal }: Build): Promise<BuildResult> {
    const { engine, client, host, images, labels, pidsMax } = this.#parts
    const { dockerfile, ids, inputsHash } = prepared
    const { token, source, user, memMb } = order
    host.log.info({ token, source, user }, 'starting a build')
    progress.start(host.hostId)
    for (const { keyword, image } of dockerfile.steps)
      if (keyword === 'FROM' && image !== undefined && (await this.#triggers.areIn(ids.get(image)!, signal)))
        throw buildFailed(
          `The image ${image} has ONBUILD instructions, which are not supported. Use another base image.`,
        )
    const text = renderDockerfile(dockerfile, {
      ids,
      mark: labels.renderMark(order),
      end: labels.renderEnd(inputsHash),
    })
    const { path } = await host.releases.get(source, signal)
    const built = await runEngineBuild(engine, {
      context: writeBuildContext(readLazily(path), text),
      args: dockerfile.args,
      memMb,
      pidsMax,
      guardLabels: labels.forGuard,
      networkName: labels.networkName,
      timeoutMs: host.buildMsMax,
      signal,
      onOutput: output => progress.print(output),
    })
    const facts = await inspectImage(client, built, signal)
    const { Id: id, Size: bytes = 0 } = facts
    if (bytes > BUILD_LIMITS.unpackedBytesMax)
      throw buildFailed(
        `The image has ${formatBytes(bytes)}, but may have at most ${formatBytes(BUILD_LIMITS.unpackedBytesMax)}. Make it smaller.`,
      )
    progress.print(`Storing the image (${formatBytes(bytes)}).\n`)
    const port = choosePort(facts)
    const release: ReleaseId = await host.releases.addBuilt(this.#save(id, signal), order.owner, {
      source,
      directoryName: inputsHash,
      architecture: prepared.architecture,
      image: { id, ...port },
    })
    await images.provide(release, signal)
    host.log.info({ token, source, release }, 'built a release')
    return { kind: 'built', release, cached: false, ...port }
  }

  /** Yields the image as a compressed archive. It is saved by its id, so that loading it adds no tag. */
  async *#save(id: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const { client, host } = this.#parts
    const tar = await client.stream({ method: 'GET', path: `/images/${id}/get`, timeoutMs: host.buildMsMax, signal })
    try {
      // An error of the source also destroys the last stream, so it is thrown here and the callback has nothing to do.
      yield* pipeline(tar, createGzip({ level: GZIP_LEVEL }), () => undefined)
    } catch (cause) {
      throw signal.aborted ? signal.reason : cause
    }
  }
}
