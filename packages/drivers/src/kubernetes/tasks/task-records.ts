import { Conditions, type LeaderStore, LeaderWriter, type Millis } from '@waiter/base'
import { KeyedLock } from '@waiter/schedulers/driver'
import { type KeptFiles, type SecretSealer, STORE_PREFIXES } from '@waiter/services'
import type { TaskResult } from '../../tasks/keeper.ts'
import type { TaskLogCopy } from '../../tasks/task-log.ts'
import type { Pod } from '../api/objects.ts'
import type { ObjectName } from '../api/paths.ts'
import type { LeaderContext } from '../context.ts'
import { ANNOTATIONS } from '../spec/names.ts'

/** About this much of the end of a task's output outlives its pod. */
export const POD_OUTPUT_BYTES_KEPT: number = 32 * 1024
/** The room that a piece of output takes in the record, besides its bytes. */
const PIECE_BYTES = 32

/** The record of a task that runs as a pod. It is stored before the pod is created. */
export interface PodTask {
  /** The user who follows the task. */
  readonly user?: string | undefined
  /** Whether that user reads the output later instead. */
  readonly isDetached?: boolean | undefined
  /** By the wall clock: when the task was started or, once it has one, when it got its `end`. */
  readonly atMs: Millis
  /** Absent once the pod is deleted. `key` opens its keeper. */
  readonly pod?: (ObjectName & { readonly key: string; readonly hasSecret: boolean }) | undefined
  readonly memMb?: number
  /** The time limit of the command. Waiter 0.4.0 did not store it. */
  readonly timeMsMax?: number
  /** The `note` of the task's order. */
  readonly note?: string | undefined
  /** The object whose release step this is. */
  readonly stepOf?: ObjectName | undefined
  /** True from the adoption of the task's pod until the leader has got the note. */
  readonly isUnreported?: boolean | undefined
  /** The one pod that may run the command. It is stored before that pod is told to begin, and never changes. */
  readonly begun?: { readonly uid: string; readonly address: string; readonly credentialHash: string }
  readonly end?: TaskResult['state']
  /** The end of the output, encrypted. */
  readonly output?: string | undefined
  /** `wanted` while the pod must stay after a success, because it has files to hand over. */
  readonly files?: 'wanted' | KeptFiles | undefined
}

export function hasFilesToTake({ pod, files, end }: PodTask): boolean {
  return pod !== undefined && files === 'wanted' && end?.kind === 'ended' && end.exitCode === 0
}

export interface PodTaskRecordsOptions extends LeaderContext {
  readonly store: LeaderStore
  readonly sealer: SecretSealer
  readonly platform: string
}

/** The records of one platform's tasks. Only the leader writes them, so it reads them once. */
export class PodTaskRecords {
  readonly #options: PodTaskRecordsOptions
  readonly #prefix: string
  readonly #writer: LeaderWriter
  readonly #changes: Conditions
  readonly #lock = new KeyedLock()
  readonly #tasks = new Map<string, PodTask>()

  constructor(options: PodTaskRecordsOptions) {
    this.#options = options
    this.#prefix = `${STORE_PREFIXES.podTasks}${options.platform}/`
    this.#writer = new LeaderWriter({ ...options, prefix: this.#prefix })
    this.#changes = new Conditions(options.clock, options.signal)
  }

  async load(): Promise<void> {
    for await (const { key, value } of this.#options.store.list(this.#prefix))
      this.#tasks.set(key.slice(this.#prefix.length), JSON.parse(value) as PodTask)
  }

  get all(): ReadonlyMap<string, PodTask> {
    return this.#tasks
  }

  /** Runs one piece of work on a task at a time. `save` resolves when the store has the record, or has deleted it. */
  hold<T>(id: string, work: (task: PodTask | undefined, save: SaveTask) => Promise<T>): Promise<T> {
    const save: SaveTask = async task => {
      await this.#writer.put(id, task && JSON.stringify(task))
      if (task === undefined) this.#tasks.delete(id)
      else this.#tasks.set(id, task)
      this.#changes.wake()
    }
    return this.#lock.run(id, () => work(this.#tasks.get(id), save))
  }

  /** Waits until the record is as `isWanted` wants it, for at most this time. Returns the record that there is then. */
  async until(id: string, isWanted: (task: PodTask) => boolean, waitMs: number): Promise<PodTask | undefined> {
    await this.#changes.until(() => !this.#tasks.has(id) || isWanted(this.#tasks.get(id)!), waitMs)
    return this.#tasks.get(id)
  }

  /** Returns the annotations with which a pod carries its record. The encryption hides the key, and prevents forgery. */
  annotate(id: string, task: PodTask): Readonly<Record<string, string>> {
    return { [ANNOTATIONS.taskRecord]: this.#options.sealer.seal(JSON.stringify(task), this.#contextOf(id, task.pod!)) }
  }

  /** Returns undefined for a pod of Waiter 0.4.0, or of a Waiter with another cluster secret. */
  readCarried(id: string, { metadata }: Pod): PodTask | undefined {
    const sealed = metadata.annotations?.[ANNOTATIONS.taskRecord]
    const text = sealed && this.#options.sealer.open(sealed, this.#contextOf(id, metadata))
    return text ? (JSON.parse(text) as PodTask) : undefined
  }

  #contextOf(id: string, { namespace, name }: Partial<ObjectName>): string {
    return `${this.#prefix}${id} in ${namespace}/${name}`
  }

  /** Returns the value for `PodTask.output`. Output may contain secrets. */
  sealOutput(id: string, { start, output }: TaskLogCopy): string {
    const sizes = output.map(({ base64 }) => Buffer.byteLength(base64, 'base64'))
    let first = output.length
    for (let bytes = 0; first > 0 && bytes < POD_OUTPUT_BYTES_KEPT;) bytes += sizes[--first]! + PIECE_BYTES
    const tail = { start: sizes.slice(0, first).reduce((sum, size) => sum + size, start), output: output.slice(first) }
    return this.#options.sealer.seal(JSON.stringify(tail), this.#prefix + id)
  }

  openOutput(id: string, { output }: PodTask): TaskLogCopy | undefined {
    const text = output === undefined ? undefined : this.#options.sealer.open(output, this.#prefix + id)
    return text === undefined ? undefined : (JSON.parse(text) as TaskLogCopy)
  }
}

export type SaveTask = (task: PodTask | undefined) => Promise<void>
