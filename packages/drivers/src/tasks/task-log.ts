import type { TaskOutput, TaskReport, TaskState } from '@waiter/services'

/** How much output is kept. A task with a client waits when it is this far ahead. */
export const TASK_OUTPUT_BYTES_KEPT: number = 1024 * 1024
const PAGE_BYTES_MAX = 256 * 1024
/** Writes to one stream are joined up to this size. */
const CHUNK_BYTES = 4 * 1024
/** The limit on chunks, which a task reaches if it alternates between its streams. */
const CHUNKS_MAX = 16_384

/** The kept output of a task, as JSON. */
export interface TaskLogCopy {
  readonly start: number
  readonly output: readonly TaskOutput[]
}

interface Chunk {
  readonly stream: TaskOutput['stream']
  bytes: Buffer
}

/** The end of a task's output. Its bytes are numbered in the order in which they have arrived from both streams. */
export class TaskLog {
  readonly #chunks: Chunk[] = []
  #start: number
  #end: number

  constructor({ start, output }: TaskLogCopy = { start: 0, output: [] }) {
    this.#start = start
    this.#end = start
    for (const { stream, base64 } of output) this.add(stream, Buffer.from(base64, 'base64'))
  }

  /** The number of bytes that the task has written. */
  get end(): number {
    return this.#end
  }

  get isFull(): boolean {
    return this.#end - this.#start > TASK_OUTPUT_BYTES_KEPT || this.#chunks.length > CHUNKS_MAX
  }

  add(stream: TaskOutput['stream'], bytes: Buffer): void {
    const last = this.#chunks.at(-1)
    if (last?.stream === stream && last.bytes.length < CHUNK_BYTES) last.bytes = Buffer.concat([last.bytes, bytes])
    else this.#chunks.push({ stream, bytes })
    this.#end += bytes.length
  }

  /** Drops the oldest output until the log is not full. */
  trim(): void {
    while (this.isFull) this.#start += this.#chunks.shift()!.bytes.length
  }

  /** Drops the chunks that end at or before this byte. */
  dropBefore(at: number): void {
    while (this.#chunks.length > 0 && this.#start + this.#chunks[0]!.bytes.length <= at)
      this.#start += this.#chunks.shift()!.bytes.length
  }

  /** Returns a page of output. A task counts as running until its last page. */
  report(state: TaskState, from: number): TaskReport {
    const { output, next } = this.#read(from, PAGE_BYTES_MAX)
    const skipped = Math.max(0, this.#start - from)
    return { state: next < this.#end ? { kind: 'running' } : state, output, next, skipped }
  }

  copy(): TaskLogCopy {
    return { start: this.#start, output: this.#read(0, Number.POSITIVE_INFINITY).output }
  }

  #read(from: number, bytesMax: number): Pick<TaskReport, 'output' | 'next'> {
    const output: TaskOutput[] = []
    const first = Math.max(from, this.#start)
    let at = this.#start
    for (const { stream, bytes } of this.#chunks) {
      if (at - first >= bytesMax) break
      if (at + bytes.length > first)
        output.push({ stream, base64: bytes.subarray(Math.max(0, first - at)).toString('base64') })
      at += bytes.length
    }
    return { output, next: Math.max(at, first) }
  }
}
