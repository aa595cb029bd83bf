import { existsSync } from 'node:fs'
import { alignPause, type Clock, formatBytes, type Logger, sleep } from '@waiter/base'
import type { PendingStart, ProcessScheduler, StartAdditions, StartStep } from '@waiter/drivers/process-parts'
import { measureTrees } from '@waiter/drivers/process-parts'
import { dataUnavailable } from '@waiter/schedulers'
import { computeStopGraceMs } from '@waiter/schedulers/driver'
import { DATA_PROBLEMS, privateIdentityOf, type ServiceDefinition } from '@waiter/services'
import { readFixedCode } from '../kept/fixed-state.ts'
import { DRAFT } from '../kept/kept-layout.ts'
import { lookBelow } from '../kept/look-below.ts'
import type { ReleaseDirectories } from '../releases/release-directories.ts'
import { tenantOf } from '../releases/release-place.ts'

/** The directories are measured again after this time, or after so many times as long as the last measurement took. */
const CHECK_EVERY_MS = 2_000
const CHECK_RARITY = 20

export interface DataLimitOptions {
  readonly bytesMax: number
  /** Returns the path of a service's whole data directory, if it has one on this host. */
  locate(definition: ServiceDefinition): string | undefined
  readonly directories: Pick<ReleaseDirectories, 'findUsedBy' | 'pathOf'>
  readonly clock: Clock
  readonly log: Logger
}

/**
 * Stops the instances of a data directory that is too large, and lets none start until it is small enough. It deletes
 * nothing. Tasks still run, so that the owner can make room.
 */
export class DataLimit implements StartStep {
  readonly #options: DataLimitOptions
  readonly #tooLarge = new Set<string>()

  constructor(options: DataLimitOptions) {
    this.#options = options
  }

  appliesTo({ core }: ServiceDefinition): boolean {
    return core['data-directory'] === true
  }

  async prepare({ definition, isInstance }: PendingStart): Promise<StartAdditions> {
    if (!isInstance || !this.#isTooLarge(definition)) return {}
    const token = privateIdentityOf(definition.core)?.token ?? definition.id
    throw dataUnavailable(DATA_PROBLEMS.tooLarge(token, formatBytes(this.#options.bytesMax)))
  }

  /** Watches the directories of a scheduler's services until it stops. */
  async follow(scheduler: ProcessScheduler): Promise<void> {
    const { clock, log } = this.#options
    while (!scheduler.stopped.aborted) {
      const beganMs = clock.nowMs()
      await this.#check(scheduler).catch(err => log.warn({ err }, 'cannot measure the data directories'))
      const pauseMs = Math.max(CHECK_EVERY_MS, (clock.nowMs() - beganMs) * CHECK_RARITY)
      await sleep(clock, alignPause(clock, pauseMs), scheduler.stopped)
    }
  }

  async #check(scheduler: ProcessScheduler): Promise<void> {
    const { bytesMax, locate, log } = this.#options
    for (const path of this.#tooLarge) if (!existsSync(path)) this.#tooLarge.delete(path)
    const inUse = [...scheduler.services.values()].flatMap(({ definition }) => locate(definition) ?? [])
    for (const [path, bytes] of await measureTrees([...new Set([...inUse, ...this.#tooLarge])], scheduler.stopped)) {
      if (bytes <= bytesMax || bytes - (await this.#measureCode(scheduler, path)) <= bytesMax)
        this.#tooLarge.delete(path)
      else if (!this.#tooLarge.has(path)) {
        this.#tooLarge.add(path)
        log.warn({ path, bytes, bytesMax }, 'a data directory is beyond its limit; stopping its instances')
      }
    }
    const reason = `Its data directory has more than ${formatBytes(bytesMax)}`
    // A stop is no failure, so no version is withdrawn. The scheduler replaces the instances as soon as `prepare` lets it.
    for (const { definition, running } of scheduler.services.values()) {
      if (scheduler.stopped.aborted || !this.#isTooLarge(definition)) continue
      for (const instance of running.values()) void instance.kill(reason, computeStopGraceMs(definition.effective))
    }
  }

  /** The code in a fixed directory is no data. During a change, the data directory has two releases. */
  async #measureCode({ services, stopped }: ProcessScheduler, path: string): Promise<number> {
    const { locate, directories } = this.#options
    if ((readFixedCode(path) ?? lookBelow(path, DRAFT)) === undefined) return 0
    const names = [...services.values()]
      .filter(({ definition }) => locate(definition) === path)
      .flatMap(({ definition }) => directories.findUsedBy(tenantOf(definition), definition.id) ?? [])
    const paths = Array.from(new Set(names), name => directories.pathOf(name))
    const sizes = await measureTrees(paths, stopped)
    const [largest = 0, second = 0] = [...sizes.values()].sort((a, b) => b - a)
    return largest + second
  }

  #isTooLarge(definition: ServiceDefinition): boolean {
    return this.#tooLarge.has(this.#options.locate(definition) ?? '')
  }
}
