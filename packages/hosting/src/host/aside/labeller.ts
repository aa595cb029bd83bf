import { existsSync } from 'node:fs'
import { basename } from 'node:path'
import { OUTPUT_FILES, type PendingStart, type StartAdditions, type StartStep } from '@waiter/drivers/process-parts'
import type { InstanceRecord } from '@waiter/schedulers'
import { pinnedVersionOf, type ServiceDefinition } from '@waiter/services'
import type { FileNotes } from '../kept/file-notes.ts'
import type { ReleaseHost } from '../releases/release-host.ts'
import { tenantOf } from '../releases/release-place.ts'
import { type Origin, writerOf } from './aside-records.ts'
import { PinnedWriters } from './pinned-writers.ts'

/**
 * Notes who writes in a release or a HOME while that is known, because the token may have another owner by the time that
 * the directory is removed. As a start step, it follows the one that provides the release.
 */
export class Labeller implements StartStep {
  readonly pinned: PinnedWriters
  readonly #host: ReleaseHost
  readonly #notes: FileNotes

  constructor(host: ReleaseHost, notes: FileNotes) {
    this.pinned = new PinnedWriters(host)
    this.#host = host
    this.#notes = notes
  }

  appliesTo({ effective }: ServiceDefinition): boolean {
    return effective.release !== undefined && effective.image === undefined
  }

  async prepare({ definition, earlier, isReleaseStep }: PendingStart): Promise<StartAdditions> {
    const directory = earlier?.workingDirectory
    if (directory === undefined) return {}
    const { directories } = this.#host
    const [before, nowMs] = [directories.aside.findLabel(directory), Date.now()]
    const writer = this.#describe(definition, nowMs)
    this.#label(directory, {
      ...directories.originOf(basename(directory)),
      ...writer,
      startedAtMs: before?.startedAtMs ?? (isReleaseStep ? undefined : before === undefined ? 0 : nowMs),
      // Several versions may share a release, and one that wants its files decides.
      isUnwanted: writer.isUnwanted === true && before?.isUnwanted !== false,
    })
    await this.pinned.offer(definition)
    return {}
  }

  /** Labels the HOME of an instance. @returns the instance's token */
  labelInstance(sandbox: string, definition: ServiceDefinition, record: InstanceRecord): string | undefined {
    if (definition.effective.image !== undefined) return this.#notes.tokenOf(definition)
    try {
      const known = this.#host.directories.aside.findLabel(sandbox)
      const origin = known?.token === undefined ? this.describeHome(definition, record) : known
      if (origin !== known && existsSync(sandbox)) this.#label(sandbox, origin)
      return origin.token
    } catch {
      // The scheduler calls this, and must go on even if no file can be opened.
      return this.#notes.tokenOf(definition)
    }
  }

  /** Notes in the label of its release when an instance became healthy. */
  noteHealth(definition: ServiceDefinition, { healthyAtMs }: InstanceRecord): void {
    const { directories } = this.#host
    if (healthyAtMs === null || !this.appliesTo(definition)) return
    const name = directories.findUsedBy(tenantOf(definition), definition.id)
    const label = name === undefined ? undefined : directories.aside.findLabel(directories.pathOf(name))
    if (label !== undefined && healthyAtMs > (label.healthyAtMs ?? 0))
      this.#label(label.directory, { ...label, healthyAtMs })
  }

  /** Returns true if the HOME has got its label, so that `AsideUpkeep` takes care of it after the task. */
  labelTask(sandbox: string, definition: ServiceDefinition): boolean {
    return this.#label(sandbox, { ...this.#describe(definition, Date.now()), place: 'home' })
  }

  hasLabel(directory: string): boolean {
    return this.#host.directories.aside.findLabel(directory) !== undefined
  }

  describeHome(definition: ServiceDefinition, { startedAtMs }: InstanceRecord): Origin {
    const isPinned = pinnedVersionOf(definition.core) && true
    return {
      ...this.#describe(definition, startedAtMs),
      place: 'home',
      except: OUTPUT_FILES,
      ...(isPinned && { isPinned }),
    }
  }

  #describe(definition: ServiceDefinition, startedAtMs: number): Omit<Origin, 'place'> {
    const token = this.#notes.tokenOf(definition)
    const owner =
      token === undefined ? undefined : this.#notes.peekOwner(token, startedAtMs, definition.effective['run-as-user'])
    return { token, owner, ...writerOf(definition), startedAtMs, isUnwanted: definition.effective.keep?.length === 0 }
  }

  /** A process starts even without its label, because markers and state files tell most of it. */
  #label(directory: string, origin: Origin): boolean {
    try {
      this.#host.directories.aside.label(directory, origin)
      return true
    } catch (error) {
      this.#host.log.warn({ path: directory, cause: String(error) }, 'cannot note who writes in a directory')
      return false
    }
  }
}
