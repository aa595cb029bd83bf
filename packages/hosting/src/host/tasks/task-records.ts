import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { flushPath, isDiskFull, replaceFile, withReserve } from '@waiter/base/node'
import type { TaskResult } from '@waiter/drivers/tasks'
import { readIfPresent } from '../read-if-present.ts'

const DURABLE = { mode: 0o600, isDurable: true } as const
const [CLAIM, RESULT, SPARE] = ['task.json', 'result.json', 'spare']
/** An outcome without output fits into one block of a disk. */
const SPARE_BYTES = 4_096

/** The name of the keeper's socket in the directory of a task. */
export const KEEPER_SOCKET = 'keeper'

/** The host stores this claim before a command begins. */
export interface TaskClaim {
  /** Absent if the task was refused. */
  readonly keeper?: { readonly pid: number; readonly startTicks: number; readonly bootId: string }
  readonly driver?: 'processes' | 'containers'
  /** The `run-as-user`, against whose share of the host the task counts. */
  readonly owner?: string
  /** The user who follows the task. */
  readonly user?: string | undefined
  /** Whether that user reads the output later instead. */
  readonly isDetached?: boolean | undefined
  /** Whether the process that has started the task follows it. */
  readonly hasLifeline?: boolean
  /** See `TaskOrder`. */
  readonly note?: string | undefined
  readonly heldToken?: string | undefined
}

/**
 * The tasks that a host knows. Its control processes and the keepers share these files, and keep nothing else.
 *
 * ```
 * <folder>/ID/task.json      the claim; whoever creates the directory may run the command
 * <folder>/ID/keeper         the keeper's socket
 * <folder>/ID/spare          holds the room for an outcome, in case the disk fills up
 * <folder>/ID/result.json    the outcome and the last output
 * ```
 */
export class TaskRecords {
  readonly folder: string

  constructor(folder: string) {
    this.folder = folder
  }

  pathOf(id: string): string {
    return join(this.folder, id)
  }

  /** Lists the names in the folder, and when each has last changed. A crash may have left names that are no ids. */
  list(): readonly { readonly id: string; readonly changedAtMs: number }[] {
    return (existsSync(this.folder) ? readdirSync(this.folder) : []).flatMap(id => {
      const stat = statSync(this.pathOf(id), { throwIfNoEntry: false })
      return stat === undefined ? [] : [{ id, changedAtMs: stat.mtimeMs }]
    })
  }

  /** Stores a task durably. Returns false if the id is taken. */
  claim(id: string, claim: TaskClaim, result?: TaskResult): boolean {
    return withReserve('half', () => this.#claim(id, claim, result))
  }

  #claim(id: string, claim: TaskClaim, result: TaskResult | undefined): boolean {
    mkdirSync(this.folder, { recursive: true, mode: 0o700 })
    const draft = mkdtempSync(join(this.folder, '.draft-'))
    try {
      replaceFile(join(draft, CLAIM), JSON.stringify(claim), DURABLE)
      if (result !== undefined) replaceFile(join(draft, RESULT), JSON.stringify(result), DURABLE)
      else writeFileSync(join(draft, SPARE), Buffer.alloc(SPARE_BYTES, ' '), { mode: DURABLE.mode })
      renameSync(draft, this.pathOf(id))
    } catch (cause) {
      rmSync(draft, { recursive: true, force: true })
      if (existsSync(this.pathOf(id))) return false
      throw cause
    }
    flushPath(this.folder)
    return true
  }

  /** Stores an outcome. Without output, that needs no free space. */
  finish(id: string, result: TaskResult): void {
    const [path, spare] = [join(this.pathOf(id), RESULT), join(this.pathOf(id), SPARE)]
    const text = JSON.stringify(result)
    try {
      replaceFile(path, text, { ...DURABLE, reserve: 'half' })
      rmSync(spare, { force: true })
    } catch (error) {
      if (!isDiskFull(error) || Buffer.byteLength(text) > SPARE_BYTES) throw error
      const padded = Buffer.alloc(SPARE_BYTES, ' ')
      padded.write(text)
      // A file system that copies on write needs room even for this, and a task of 0.4.0 has no spare file.
      const options = { flag: existsSync(spare) ? 'r+' : 'w', mode: DURABLE.mode, flush: true }
      withReserve('all', () => writeFileSync(spare, padded, options))
      renameSync(spare, path)
    }
  }

  isFinished(id: string): boolean {
    return existsSync(join(this.pathOf(id), RESULT))
  }

  readClaim(id: string): TaskClaim | undefined {
    return this.#read(id, CLAIM)
  }

  readResult(id: string): TaskResult | undefined {
    return this.#read(id, RESULT)
  }

  remove(id: string): void {
    rmSync(this.pathOf(id), { recursive: true, force: true })
  }

  #read<Content>(id: string, name: string): Content | undefined {
    const text = readIfPresent(join(this.pathOf(id), name))
    return text === undefined ? undefined : (JSON.parse(text) as Content)
  }
}
