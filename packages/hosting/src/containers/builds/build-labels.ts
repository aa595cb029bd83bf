import { hash, randomBytes } from 'node:crypto'
import { linkSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import type { DockerfileOrder } from '@waiter/services'
import { readIfPresent } from '../../host/read-if-present.ts'

/** Names the Waiter that has built an image. The containers of a build inherit it. */
const HOST_LABEL = 'waiter.build'
/** Begins each stage with a value that only one user's builds of one token have, so no other build finds its layers. */
const CACHE_LABEL = 'waiter.build.cache'
/** Has the hash of the inputs in a finished image. */
const RESULT_LABEL = 'waiter.build.result'
const UNFINISHED = 'none'
const VALUE_CHARS = 32
const SECRET_BYTES = 32

/** The labels by which a host keeps the build caches of its users apart, and finds what builds have left. */
export class BuildLabels {
  /** The name of the network in which Docker runs the steps. */
  readonly networkName: string
  readonly #host: string
  readonly #secretFile: string

  /** The labels do not reveal `ownerId`, with which a Dockerfile could label its containers as instances. */
  constructor(ownerId: string, secretFile: string) {
    const id = digest(['builds', ownerId])
    this.networkName = `waiter-builds-${id}`
    this.#host = `${HOST_LABEL}=${id}`
    this.#secretFile = secretFile
  }

  /** The filter for the images of this host's builds. */
  get ofImages(): readonly string[] {
    return [this.#host]
  }

  /** The filter for the containers that run the steps of builds. No instance passes it. */
  get ofSteps(): readonly string[] {
    return [this.#host, `${RESULT_LABEL}=${UNFINISHED}`]
  }

  /** The same labels as an object. */
  get forGuard(): Readonly<Record<string, string>> {
    return Object.fromEntries(this.ofSteps.map(label => label.split('=')))
  }

  /** The value cannot be guessed, because Podman would also take a layer from a pulled image that has the same history. */
  renderMark({ user, token, rebuiltAt }: DockerfileOrder): string {
    return `LABEL ${this.ofSteps.join(' ')} ${CACHE_LABEL}=${digest([this.#readSecret(), user, token, ...(rebuiltAt ? [rebuiltAt] : [])])}`
  }

  renderEnd(inputsHash: string): string {
    return `LABEL ${RESULT_LABEL}=${inputsHash}`
  }

  /** Reads the host's secret. The first of its control processes that needs it creates it. */
  #readSecret(): string {
    const secret = readIfPresent(this.#secretFile)
    if (secret !== undefined) return secret
    const draft = `${this.#secretFile}.${process.pid}`
    try {
      writeFileSync(draft, randomBytes(SECRET_BYTES).toString('hex'), { mode: 0o600, flush: true })
      linkSync(draft, this.#secretFile)
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code !== 'EEXIST') throw cause
    } finally {
      rmSync(draft, { force: true })
    }
    return readFileSync(this.#secretFile, 'utf8')
  }
}

function digest(parts: readonly string[]): string {
  return hash('sha256', JSON.stringify(parts)).slice(0, VALUE_CHARS)
}
