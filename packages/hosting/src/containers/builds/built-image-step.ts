import { WaiterError } from '@waiter/base'
import { EngineError } from '@waiter/drivers/container-parts'
import type { PendingStart, StartAdditions, StartStep } from '@waiter/drivers/process-parts'
import { shortReleaseId } from '@waiter/releases'
import { BUILT_IMAGE, type ServiceDefinition } from '@waiter/services'
import { FetchAttempts } from '../../host/releases/fetch-attempts.ts'
import type { ReleaseHost } from '../../host/releases/release-host.ts'
import { peekRecord } from '../../host/releases/unpack-step.ts'
import type { BuiltImages } from './built-images.ts'

/** Provides the image of a service that was built from a Dockerfile. The first start on a host loads it. */
export class BuiltImageStep implements StartStep {
  readonly fetchesCode = true
  readonly #host: ReleaseHost
  readonly #images: BuiltImages
  readonly #attempts: FetchAttempts

  constructor(host: ReleaseHost, images: BuiltImages) {
    this.#host = host
    this.#images = images
    this.#attempts = new FetchAttempts(host)
  }

  appliesTo({ effective }: ServiceDefinition): boolean {
    return effective.image === BUILT_IMAGE
  }

  /** Refuses an image of another architecture. If the store or the engine is silent, `prepare` does that. */
  async checkHost({ effective: { release } }: ServiceDefinition): Promise<void> {
    const record = release === undefined ? undefined : await peekRecord(this.#host, release)
    if (release === undefined || record === undefined) return
    await this.#images.requireFit(release, record).catch(error => {
      if (!(error instanceof EngineError)) throw error
    })
  }

  async prepare(start: PendingStart): Promise<StartAdditions> {
    this.#attempts.endPauseFor(start)
    const { id, effective } = start.definition
    const { release } = effective
    if (release === undefined) {
      const message = `The image ${BUILT_IMAGE} needs a release. Run waiter deploy in a folder with a Dockerfile.`
      throw new WaiterError(message, { code: 'WTR_NO_SUCH_RELEASE', status: 404 })
    }
    const action = `load the image of the release ${shortReleaseId(release)}`
    const image = await this.#attempts.run(id, action, signal =>
      this.#images.provide(release, effective['run-as-user'], signal),
    )
    return { image, environment: { WAITER_RELEASE: release } }
  }
}
