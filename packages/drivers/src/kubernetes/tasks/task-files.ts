import { type Clock, WaiterError } from '@waiter/base'
import { type BuildFacts, type HostReleases, hashOf, POD_ARCHITECTURE, type ReleaseRecord } from '@waiter/releases'
import { waitAtMost } from '@waiter/schedulers/driver'
import type { KeptFiles, TaskCode } from '@waiter/services'
import { openPodKeeper } from './keeper-client.ts'
import { FILES_MS_MAX, type TaskFollower } from './task-follower.ts'
import { hasFilesToTake, type PodTaskRecords } from './task-records.ts'

/** How long one call of `keep` waits for the archive. The caller then asks again. */
const CALL_MS = 5_000

export interface TaskFilesOptions {
  readonly records: PodTaskRecords
  readonly follower: TaskFollower
  readonly archives: Pick<HostReleases, 'addBuilt' | 'findBuilt'>
  findRelease(id: string): ReleaseRecord | undefined
  readonly clock: Clock
  readonly signal: AbortSignal
}

/**
 * Stores the directory of a task's code as a release. The leader asks the keeper for it, so a pod needs no access to
 * Waiter's API. The keeper's credential is good for this one result: the record then names it, and the pod is deleted.
 */
export class TaskFiles {
  readonly #options: TaskFilesOptions
  readonly #takings = new Map<string, Promise<KeptFiles>>()

  constructor(options: TaskFilesOptions) {
    this.#options = options
  }

  /** See `TaskRunner.keepFiles`. */
  async keep(id: string, { owner, release }: TaskCode): Promise<KeptFiles> {
    const {
      source = release,
      directoryName = hashOf(release),
      ...rest
    } = this.#options.findRelease(release)?.build ?? {}
    const facts = { ...rest, source, directoryName: `${directoryName}-step`, architecture: POD_ARCHITECTURE }
    const taking = this.take(id, owner, facts, true)
    const late = waitAtMost(this.#options.clock, CALL_MS, taking)
    return await Promise.race([taking, late.then((): KeptFiles => ({ kind: 'packing' }))])
  }

  /** @throws WaiterError, which is retryable only if the pod still has the files */
  take(id: string, owner: string, facts: BuildFacts, ifChanged: boolean): Promise<KeptFiles> {
    return this.#takings.getOrInsertComputed(id, () =>
      this.#take(id, owner, facts, ifChanged).finally(() => this.#takings.delete(id)),
    )
  }

  async #take(id: string, owner: string, facts: BuildFacts, ifChanged: boolean): Promise<KeptFiles> {
    const { records, follower, archives, signal } = this.#options
    const known = records.all.get(id)
    if (typeof known?.files === 'object') return known.files
    if (known === undefined || !hasFilesToTake(known)) throw lost('Its pod is gone.')
    const settle = (kept: KeptFiles | undefined): Promise<void> =>
      records.hold(id, (task, save) => save(task && { ...task, files: kept })).then(() => follower.mark(id))
    let kept: KeptFiles = { kind: 'unchanged' }
    try {
      const call = { kind: 'files', mark: facts.directoryName, ifChanged } as const
      const limit = AbortSignal.any([signal, AbortSignal.timeout(FILES_MS_MAX)])
      const archive = await openPodKeeper(known, call, limit)
      try {
        if (archive.statusCode === 200) kept = { kind: 'kept', release: await archives.addBuilt(archive, owner, facts) }
      } finally {
        archive.destroy()
      }
    } catch (cause) {
      if (cause instanceof WaiterError && cause.retryable) throw cause
      // After a change of leader, this write fails with a retryable error.
      await settle(undefined)
      const { message } = cause as Error
      throw lost(cause instanceof WaiterError ? message : `Its pod has not delivered them: ${message}.`, cause)
    }
    await settle(kept)
    return kept
  }
}

/** Whether an error of `take` says that the pod has failed, and not that the store has refused its files. */
export function isUndelivered(error: unknown): boolean {
  return (
    error instanceof WaiterError && error.code === 'WTR_RELEASE_UNAVAILABLE' && !(error.cause instanceof WaiterError)
  )
}

function lost(message: string, cause?: unknown): WaiterError {
  return new WaiterError(message, { code: 'WTR_RELEASE_UNAVAILABLE', status: 503, cause })
}
