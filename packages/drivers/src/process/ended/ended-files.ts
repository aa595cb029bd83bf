import { existsSync } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Logger, MeasureDisk } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import type { InstanceObserver, KnownInstance } from '../instance-observer.ts'
import { chooseRemoved, type Leftover } from './ended-file-rules.ts'
import { isOwnFile, mayHaveFile } from './list-files.ts'
import { hasOtherFiles, measureOtherFiles, removeOtherFiles } from './sandbox-content.ts'

/** A new leader examines thousands of directories, and must keep sending heartbeats meanwhile. */
const EXAMINED_PER_TURN = 25

/** An instance of which no process is left. */
export interface EndedInstance extends KnownInstance {
  readonly sandbox: string
  /** True if no scheduler saw the end. The record may then not say that the instance has served. */
  readonly isLost?: boolean
}

/** The files of an ended instance, apart from its output. */
export interface EndedHome extends Leftover, Omit<EndedInstance, 'isLost'> {
  /** True if users are told to keep some of the files. Only `discard` removes them then. */
  readonly hasData: boolean
}

export interface EndedFilesOptions {
  /** The folder of the instances' directories. */
  readonly folder: string
  readonly log: Logger
  isClosed(): boolean
  readonly observer?: Pick<InstanceObserver, 'remember' | 'recall' | 'setAside' | 'dropCaches' | 'wantsFiles'> | null
  readonly measureDisk?: MeasureDisk
}

/**
 * Keeps the files of ended instances from piling up, by having them set aside.
 * Their output stays, and so does every directory with files that
 * `FileWatch` would report, because `waiter data keep` may still copy it. One thing is done at a time.
 */
export class EndedFiles {
  readonly #options: EndedFilesOptions
  /** Here `hasData` ignores `keep`, which may change while the files are there. */
  readonly #homes = new Map<string, EndedHome>()
  /** The directories with data whose caches are gone. */
  readonly #thinned = new WeakSet<InstanceRecord>()
  #work: Promise<void> = Promise.resolve()

  constructor(options: EndedFilesOptions) {
    this.#options = options
  }

  /** Takes note of ended instances, and removes what is beyond the limits then. */
  add(instances: readonly EndedInstance[], areRecalled = false): Promise<void> {
    for (const instance of areRecalled ? instances.toSorted((a, b) => a.record.startedAtMs - b.record.startedAtMs) : [])
      this.#options.observer?.remember?.(instance)
    return this.#enqueue(async () => {
      const before = this.#homes.size
      for (const [count, instance] of instances.entries()) {
        if (count > 0 && count % EXAMINED_PER_TURN === 0) await nextTurn()
        if (!this.#options.isClosed())
          await this.#examine(instance, areRecalled).catch(error => this.#warn(error, instance.sandbox))
      }
      if (this.#homes.size > before) await this.#trim()
    })
  }

  list(): readonly EndedHome[] {
    for (const sandbox of this.#homes.keys()) if (!existsSync(sandbox)) this.#homes.delete(sandbox)
    return Array.from(this.#homes.values(), home => ({ ...home, hasData: this.#isData(home) }))
  }

  /** Removes all files that are not an application's data. */
  free(): Promise<void> {
    return this.#enqueue(() => this.#remove(this.list().filter(({ hasData }) => !hasData)))
  }

  /** Removes the files of some services, even if they are data. @returns how many instances had files */
  async discard(isMeant: (definition: ServiceDefinition) => boolean): Promise<number> {
    let homes: readonly EndedHome[] = []
    await this.#enqueue(() => {
      homes = this.list().filter(({ definition }) => isMeant(definition))
      return this.#remove(homes, null)
    })
    return homes.length
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    this.#work = this.#work.then(work).catch(error => this.#warn(error, this.#options.folder))
    return this.#work
  }

  async #examine({ isLost = false, ...instance }: EndedInstance, isRecalled: boolean): Promise<void> {
    const { definition, record, sandbox } = instance
    const { image, keep, 'run-as-user': owner } = definition.effective
    // The directory of a container has only its output.
    if (image !== undefined || !hasOtherFiles(sandbox)) return
    if (isRecalled) await this.#options.observer?.recall?.(sandbox, { definition, record })
    const hasData = (isLost || record.healthyAtMs !== null) && (await mayHaveFile(sandbox, isOwnFile))
    const mayGo = !hasData || keep?.length === 0
    const bytes = mayGo ? ((await measureOtherFiles(sandbox)) ?? Number.POSITIVE_INFINITY) : 0
    const endedAtMs = record.endedAtMs ?? record.startedAtMs
    this.#homes.set(sandbox, { ...instance, serviceId: record.serviceId, owner, endedAtMs, bytes, hasData })
  }

  /** The owner of a service with `keep: []` may since have taken that back, as to keep these very files. */
  #isData({ hasData, definition }: EndedHome): boolean {
    return (
      hasData && (definition.effective.keep?.length !== 0 || this.#options.observer?.wantsFiles?.(definition) === true)
    )
  }

  async #trim(): Promise<void> {
    const { folder, measureDisk = statfs } = this.#options
    const leftovers = this.list().filter(({ hasData }) => !hasData)
    await this.#remove(chooseRemoved(leftovers, await measureDisk(folder)))
    // Each wake leaves much the same caches, so only the latest instance of a service keeps them beside its data.
    const withData = this.list().filter(({ hasData }) => hasData)
    for (const own of Map.groupBy(withData, ({ serviceId }) => serviceId).values())
      for (const { sandbox, record } of own.sort((a, b) => a.endedAtMs - b.endedAtMs).slice(0, -1)) {
        if (this.#thinned.has(record) || this.#options.isClosed()) continue
        this.#thinned.add(record)
        await this.#options.observer?.dropCaches?.(sandbox).catch(error => this.#warn(error, sandbox))
      }
  }

  async #remove(homes: readonly EndedHome[], observer = this.#options.observer): Promise<void> {
    for (const { sandbox, ...instance } of homes) {
      if (this.#options.isClosed()) return
      this.#homes.delete(sandbox)
      await Promise.resolve(observer?.setAside?.(sandbox, instance))
        .then(() => removeOtherFiles(sandbox))
        .catch(error => this.#warn(error, sandbox))
    }
  }

  /** The scheduler removes the whole directory of an old instance, and may do so at any time. */
  #warn(error: unknown, path: string): void {
    if (existsSync(path)) this.#options.log.warn({ path, cause: String(error) }, 'cannot clear up after an instance')
  }
}
