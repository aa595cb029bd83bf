import { BoundedMap, type Millis, WaiterError } from '@waiter/base'
import { type ReleaseId, type ReleaseRecord, releaseNotFound, shortReleaseId } from '@waiter/releases'
import { waitAtMost } from '@waiter/schedulers/driver'
import type { ServiceDefinition } from '@waiter/services'
import type { PendingStart, StartAdditions, StartStep } from '../start-steps.ts'
import { offerNode } from './release-environment.ts'
import { describeHostTrouble, type ReleaseHost } from './release-host.ts'
import { explainMisfit, nameReleaseDirectory, tenantOf } from './release-place.ts'

/** How long one attempt to download and unpack a release may take. */
export const FETCH_MS_MAX: number = 15 * 60_000
/** How long a host looks for a release's record before it accepts a service. The leader waits five seconds. */
const CHECK_MS_MAX = 2_000
/** After a failure the next attempt waits this many times as long as the failed one took, up to the maximum. */
const PAUSE_FACTOR = 4
const PAUSE_MS_MAX = 60_000
const FAILURES_MAX = 1_000

/** Makes the instances of a service with a `release` start in its directory. The first start unpacks it. */
export class ReleaseStep implements StartStep {
  readonly #host: ReleaseHost
  /** The latest failure of each service. The scheduler retries every second, too often to fill a disk each time. */
  readonly #failures = new BoundedMap<string, { readonly error: WaiterError; readonly untilMs: Millis }>(FAILURES_MAX)

  constructor(host: ReleaseHost) {
    this.#host = host
  }

  appliesTo({ effective }: ServiceDefinition): boolean {
    return effective.release !== undefined
  }

  /** Refuses a release that was built for another architecture or path. If the store is silent, `prepare` does that. */
  async checkHost(definition: ServiceDefinition): Promise<void> {
    const id = definition.effective.release!
    const tenant = tenantOf(definition)
    if (this.#host.directories.find(tenant, id) !== undefined) return
    let record: ReleaseRecord | undefined
    const lookUp = async (): Promise<void> => {
      record = await this.#host.findRecord(id).catch(() => undefined)
    }
    await waitAtMost(this.#host.clock, CHECK_MS_MAX, lookUp())
    if (record !== undefined) this.#place(tenant, id, record)
  }

  async prepare(start: PendingStart): Promise<StartAdditions> {
    const { clock } = this.#host
    const { id: serviceId, effective } = start.definition
    const id = effective.release!
    const beganMs = clock.nowMs()
    const failure = this.#failures.get(serviceId)
    if (failure !== undefined && beganMs < failure.untilMs) throw failure.error
    this.#failures.delete(serviceId)
    const late = new AbortController()
    const cancelTimer = clock.schedule(FETCH_MS_MAX, () => late.abort(new Error('it takes too long')))
    try {
      return await this.#provide(start, id, AbortSignal.any([this.#host.signal, late.signal]))
    } catch (cause) {
      const error = describeHostTrouble(this.#host, `unpack the release ${shortReleaseId(id)}`, cause)
      const pauseMs = Math.min(PAUSE_MS_MAX, (clock.nowMs() - beganMs) * PAUSE_FACTOR)
      this.#failures.set(serviceId, { error, untilMs: clock.nowMs() + pauseMs })
      throw error
    } finally {
      cancelTimer()
    }
  }

  async #provide({ definition, identity }: PendingStart, id: ReleaseId, signal: AbortSignal): Promise<StartAdditions> {
    const { directories, releases, starterEnvironment, log } = this.#host
    const tenant = tenantOf(definition)
    const name = directories.find(tenant, id) ?? this.#place(tenant, id, await this.#host.findRecord(id))
    await directories.claims.hold(name, signal, async claim => {
      const held = { name, identity, claim }
      const wasReady = directories.isReady(held, id)
      if (!wasReady) await directories.unpack(held, await releases.get(id, signal), signal)
      try {
        directories.markReady(held, id, definition.id)
      } catch (cause) {
        if (!wasReady) throw cause // A complete directory is usable even if the disk is full.
      }
      if (wasReady) return
      log.info({ release: id, serviceId: definition.id, path: directories.pathOf(name) }, 'unpacked a release')
      this.#host.sweep()
    })
    const path = definition.effective.env['PATH'] ?? starterEnvironment['PATH']
    // A container has the programs of its image.
    const node =
      definition.effective.image === undefined ? await offerNode(directories, { identity, path, signal }) : {}
    return { workingDirectory: directories.pathOf(name), environment: { ...node, WAITER_RELEASE: id } }
  }

  /** Returns the name of the release's directory. @throws WaiterError if the release cannot run there */
  #place(tenant: string, id: ReleaseId, record: ReleaseRecord | undefined): string {
    if (record === undefined) throw releaseNotFound(id)
    const { architecture, directories } = this.#host
    const name = nameReleaseDirectory(tenant, id, record.build)
    const misfit = explainMisfit(id, record.build, { architecture, path: directories.pathOf(name) })
    if (misfit !== undefined) throw new WaiterError(misfit, { code: 'WTR_UNFIT_HOST', status: 503 })
    return name
  }
}
