import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { RELEASE_LINE_MARK, releaseStepOf } from '@waiter/applications'
import { type ServiceId, WaiterError } from '@waiter/base'
import type { PendingStart, StartAdditions, StartStep } from '@waiter/drivers/process-parts'
import { type ReleaseId, type ReleaseRecord, releaseNotFound, shortReleaseId } from '@waiter/releases'
import { waitAtMost } from '@waiter/schedulers/driver'
import { BUILT_IMAGE, type ServiceDefinition } from '@waiter/services'
import { overlaps } from '@waiter/services/data'
import { unlinkLineFiles } from '../../migrations/line-files.ts'
import { takeFromPinned } from '../aside/pinned-files.ts'
import { listNoted } from '../kept/kept-layout.ts'
import { readLinkBelow } from '../kept/look-below.ts'
import { findTruncatedFile, isChangedSince } from './directory-changes.ts'
import { FetchAttempts } from './fetch-attempts.ts'
import type { HeldDirectory } from './release-directories.ts'
import { offerDebianModules, offerNode } from './release-environment.ts'
import type { ReleaseHost } from './release-host.ts'
import { arrivalOf, type Marker } from './release-markers.ts'
import { explainMisfit, nameReleaseDirectory, tenantOf } from './release-place.ts'

/** How long a host looks for a release's record before it accepts a service. The leader waits five seconds. */
const CHECK_MS_MAX = 2_000

/** Makes the instances of a service with a `release` start in its directory. The first start unpacks it. */
export class UnpackStep implements StartStep {
  readonly fetchesCode = true
  readonly #host: ReleaseHost
  readonly #attempts: FetchAttempts

  constructor(host: ReleaseHost) {
    this.#host = host
    this.#attempts = new FetchAttempts(host)
  }

  appliesTo({ effective }: ServiceDefinition): boolean {
    return effective.release !== undefined && effective.image !== BUILT_IMAGE
  }

  /** Refuses a release that was built for another architecture or path. If the store is silent, `prepare` does that. */
  async checkHost(definition: ServiceDefinition): Promise<void> {
    const id = (await this.#host.findStepFiles?.(definition).catch(() => undefined)) ?? definition.effective.release!
    const tenant = tenantOf(definition)
    if (this.#host.directories.find(tenant, id) !== undefined) return
    const record = await peekRecord(this.#host, id)
    if (record !== undefined) this.#place(tenant, id, record)
  }

  async prepare(start: PendingStart): Promise<StartAdditions> {
    const { id: serviceId, effective } = start.definition
    const id = effective.release!
    const action = `unpack the release ${shortReleaseId(id)}`
    this.#attempts.endPauseFor(start)
    const additions = await this.#attempts.run(serviceId, action, signal => this.#provide(start, signal))
    if (start.isInstance) await this.#requireTurn(start.definition, additions.workingDirectory!)
    return additions
  }

  /** Keeps an instance from running its `release` line beside a step. Only the host knows whether it would run it. */
  async #requireTurn(definition: ServiceDefinition, directory: string): Promise<void> {
    const runsLine = releaseStepOf(definition.core)?.isOnEachHost && !existsSync(join(directory, RELEASE_LINE_MARK))
    if (!runsLine || !(await this.#host.isStepRunning?.(definition))) return
    const message = `Its release line must run on the host ${this.#host.hostId}, and waits for the token's release step.`
    throw new WaiterError(message, { code: 'WTR_START_FAILED', status: 503, retryable: true })
  }

  async #provide({ definition, identity, isReleaseStep }: PendingStart, signal: AbortSignal): Promise<StartAdditions> {
    const { directories, releases, starterEnvironment, log } = this.#host
    const tenant = tenantOf(definition)
    const files = isReleaseStep ? undefined : await this.#findFiles(definition)
    const own = definition.effective.release!
    const id = files ?? own
    const name = directories.find(tenant, id) ?? this.#place(tenant, id, await this.#host.findRecord(id))
    await directories.claims.hold(name, signal, async claim => {
      const held = { name, identity, claim }
      const isFree = await takeFromPinned(this.#host, name, definition, isReleaseStep)
      const marker =
        !isFree || (isReleaseStep && this.#hasOnlyInterruptedStep(name)) || this.#leadsToFormerData(name, definition)
          ? undefined
          : await this.#findFitting(held, id, files && definition.id)
      const wasTrusted = marker !== undefined && directories.markers.isTrusted(name)
      const wasReady = marker !== undefined && (wasTrusted || (await this.#outlastsReboot(name, marker, id, signal)))
      const user = definition.effective['run-as-user']
      if (!wasReady) await directories.unpack(held, await releases.get(id, signal), user, signal)
      unlinkLineFiles(directories.pathOf(name))
      try {
        // If a step fails, the serving version must still find the files of its own step here.
        directories.markReady(held, wasReady && isReleaseStep ? marker.release : id, definition.id)
      } catch (cause) {
        if (!wasReady) throw cause // A complete directory is usable even if the disk is full.
      }
      if (!wasReady)
        log.info({ release: id, serviceId: definition.id, path: directories.pathOf(name) }, 'unpacked a release')
      if (!wasTrusted) this.#host.sweep()
    })
    const path = definition.effective.env['PATH'] ?? starterEnvironment['PATH']
    const modules =
      (definition.effective.env['NODE_PATH'] ?? starterEnvironment['NODE_PATH']) ? {} : offerDebianModules()
    // A container has the programs of its image.
    const node =
      definition.effective.image === undefined
        ? { ...modules, ...(await offerNode(directories, { identity, path, signal })) }
        : {}
    return { workingDirectory: directories.pathOf(name), environment: { ...node, WAITER_RELEASE: own } }
  }

  /**
   * Returns the marker of a directory that is complete and fits a release. The files of a release step, and another build
   * of the same inputs, have the same directory. They are replaced, unless a service uses them or has changed them.
   *
   * @param exactFor a service that needs exactly this release, so that neither its own use nor a change counts
   */
  async #findFitting(
    { name, identity }: HeldDirectory,
    id: ReleaseId,
    exactFor?: ServiceId,
  ): Promise<Marker | undefined> {
    const { directories } = this.#host
    const [marker, path] = [directories.findMarker(name), directories.pathOf(name)]
    if (marker === undefined || marker.uid !== (identity?.uid ?? null) || !existsSync(path)) return undefined
    if (marker.release === id || directories.isInUse(marker, exactFor)) return marker
    return exactFor === undefined && (await isChangedSince(path, arrivalOf(marker))) ? marker : undefined
  }

  /** A step that a reboot has ended may have left damaged files. If no application has run there, it begins afresh. */
  #hasOnlyInterruptedStep(name: string): boolean {
    const { directories } = this.#host
    const label = directories.aside.findLabel(directories.pathOf(name))
    return !directories.markers.isOfThisBoot(name) && label?.token !== undefined && label.startedAtMs === undefined
  }

  /** A deleted token may have run the same release. Its links would lead the new token's writes into the old data. */
  #leadsToFormerData(name: string, { effective: { keep = [] } }: ServiceDefinition): boolean {
    if (this.#host.directories.findMarker(name) === undefined) return false
    const release = this.#host.directories.pathOf(name)
    const unkept = listNoted(release).filter(path => !keep.some(one => overlaps(one, path)))
    const names = new Set(unkept.flatMap(path => readLinkBelow(release, path)?.split('/') ?? []))
    return names.size > 0 && (this.#host.listFormerData?.() ?? []).some(former => names.has(former))
  }

  /** A directory that was not flushed before a reboot stays if its application has changed it, and its code is whole. */
  async #outlastsReboot(name: string, marker: Marker, id: ReleaseId, signal: AbortSignal): Promise<boolean> {
    const { directories, releases, log } = this.#host
    const path = directories.pathOf(name)
    if (!(await isChangedSince(path, marker.completedAtMs ?? 0))) return false
    const file = await findTruncatedFile(path, arrivalOf(marker), await releases.get(id, signal), signal)
    if (file !== undefined) log.warn({ release: id, path, file }, 'a power loss has damaged an unpacked release')
    return file === undefined
  }

  /** A leader of 0.3.0 may have collected the files of a step. A line in `cmd` makes them again, so it can do without them. */
  async #findFiles(definition: ServiceDefinition): Promise<ReleaseId | undefined> {
    const files = await this.#host.findStepFiles?.(definition)
    if (files === undefined || !releaseStepOf(definition.core)?.isOnEachHost) return files
    const found = this.#host.directories.find(tenantOf(definition), files) ?? (await this.#host.findRecord(files))
    return found === undefined ? undefined : files
  }

  /** Returns the name of the release's directory. @throws WaiterError if the release cannot run there */
  #place(tenant: string, id: ReleaseId, record: ReleaseRecord | undefined): string {
    if (record === undefined) throw releaseNotFound(id)
    const { architecture, directories } = this.#host
    const name = nameReleaseDirectory(tenant, id, record.build)
    const path = directories.folders.choose(name, record.build?.path)
    const misfit = explainMisfit(id, record.build, { architecture, path })
    if (misfit !== undefined) throw new WaiterError(misfit, { code: 'WTR_UNFIT_HOST', status: 503 })
    return name
  }
}

/** Reads a release's record before a host accepts a service. Returns undefined also if the store is slow or fails. */
export async function peekRecord(host: ReleaseHost, id: ReleaseId): Promise<ReleaseRecord | undefined> {
  const finding = host.findRecord(id).catch(() => undefined)
  return await Promise.race([finding, waitAtMost(host.clock, CHECK_MS_MAX, finding).then(() => undefined)])
}
