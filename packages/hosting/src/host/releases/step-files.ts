import { join } from 'node:path'
import { BoundedMap, WaiterError } from '@waiter/base'
import { BUILD_LIMITS, hashOf, type ReleaseId, releaseNotFound } from '@waiter/releases'
import { waitAtMost } from '@waiter/schedulers/driver'
import type { KeptFiles, TaskCode, TaskRef } from '@waiter/services'
import { runArchiveJob } from './archive-worker.ts'
import { readLazily } from './builds.ts'
import type { HeldDirectory } from './release-directories.ts'
import { describeHostTrouble, type ReleaseHost } from './release-host.ts'
import { nameReleaseDirectory, nameTenant } from './release-place.ts'

/** How long one call waits for the packing. The caller then asks again. */
const CALL_MS = 5_000
/** The limit on the tasks whose result is remembered. Packing a directory again does no harm. */
const TASKS_MAX = 256

/** Stores the directory of a release as a further release, after a task has written into it. */
export class StepFiles {
  readonly #host: ReleaseHost
  readonly #packings = new BoundedMap<string, Promise<ReleaseId | undefined>>(TASKS_MAX)

  constructor(host: ReleaseHost) {
    this.#host = host
  }

  /** See `TaskRunner.keepFiles`. */
  async keep({ id }: TaskRef, code: TaskCode): Promise<KeptFiles> {
    const packing = this.#packings.get(id) ?? this.#pack(code)
    this.#packings.setNewest(id, packing)
    const kept = packing.then(
      (release): KeptFiles => (release === undefined ? { kind: 'unchanged' } : { kind: 'kept', release }),
    )
    const late = waitAtMost(this.#host.clock, CALL_MS, kept).then((): KeptFiles => ({ kind: 'packing' }))
    try {
      return await Promise.race([kept, late])
    } catch (cause) {
      const { signal } = this.#host
      this.#packings.delete(id)
      throw describeHostTrouble(this.#host, 'store them', signal.aborted ? signal.reason : cause)
    }
  }

  async #pack(code: TaskCode): Promise<ReleaseId | undefined> {
    const { directories, findIdentity, findRecord, signal } = this.#host
    const record = await findRecord(code.release)
    if (record === undefined) throw releaseNotFound(code.release)
    const name = nameReleaseDirectory(nameTenant(code.token, code.user), code.release, record.build)
    const identity = await findIdentity(code.user)
    const source = record.build?.source ?? code.release
    // The result runs in the same directory, whose name has only the beginning of this text. No build may find it.
    const directoryName = `${record.build?.directoryName ?? hashOf(code.release)}-step`
    return await directories.claims.hold(name, signal, claim =>
      this.#store({ name, identity, claim }, code, { source, directoryName }),
    )
  }

  async #store(
    held: HeldDirectory,
    { token, owner }: TaskCode,
    origin: { readonly source: ReleaseId; readonly directoryName: string },
  ): Promise<ReleaseId | undefined> {
    const { directories, releases, architecture, hostId, log } = this.#host
    const { name, identity, claim } = held
    const ifChangedSinceMs = directories.findCompletionMs(name)
    // Nothing has flushed the files that the step has written.
    if (ifChangedSinceMs === undefined || !directories.markers.isOfThisBoot(name))
      throw new WaiterError(`The host ${hostId} has restarted since.`, { code: 'WTR_RELEASE_UNAVAILABLE', status: 503 })
    const [directory, archive] = [directories.pathOf(name), join(claim.path, 'result.tar.gz')]
    const task = { kind: 'pack', identity, limits: BUILD_LIMITS, extraFiles: {}, ifChangedSinceMs } as const
    const { dependsOnPath, isSkipped, content } = await directories.disk.watch(this.#host.signal, signal =>
      runArchiveJob({ task, archive, directory, claim, signal }),
    )
    if (isSkipped) return undefined
    const facts = { ...origin, architecture, ...(dependsOnPath && { path: directory }) }
    const release = await releases.addBuilt(readLazily(archive), owner, facts, content)
    directories.markReady(held, release)
    this.#host.sweep()
    log.info({ token, source: origin.source, release }, 'kept the files of a release step')
    return release
  }
}
