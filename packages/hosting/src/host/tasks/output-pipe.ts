import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, closeSync, constants, openSync } from 'node:fs'
import { Socket } from 'node:net'
import type { Readable } from 'node:stream'
import { systemClock } from '@waiter/base/node'
import type { UserIdentity } from '@waiter/drivers/process-parts'
import { OutputMask, type TaskKeeping } from '@waiter/drivers/tasks'
import { waitAtMost } from '@waiter/schedulers/driver'
import type { TaskOutput } from '@waiter/services'
import type { ProcessLaunch } from './process-tasks.ts'

/** How long the last output may take to arrive. The pipe stays open only if a process has escaped. */
const LAST_OUTPUT_MS_MAX = 1_000

/**
 * Carries one stream of a command to its keeper, which sees it only masked. It is a named pipe, because the command
 * could not open Node's socket as `/dev/stdout`. A host without `mkfifo`, or whose disk has no named pipes, gets the socket.
 */
export class OutputPipe {
  /** The command's end, as `spawn` takes it. */
  readonly writer: number | 'pipe' = 'pipe'
  readonly #stream: TaskOutput['stream']
  readonly #keeper: TaskKeeping
  readonly #mask: OutputMask
  #reader: Readable | undefined

  constructor(stream: TaskOutput['stream'], { identity, masked = [] }: ProcessLaunch, keeper: TaskKeeping) {
    this.#stream = stream
    this.#keeper = keeper
    this.#mask = new OutputMask(masked)
    const named = openNamedPipe(stream, identity)
    if (named === undefined) return
    this.writer = named.writer
    this.read(named.reader)
  }

  /** @param reader null if the command writes to the named pipe */
  read(reader: Readable | null): void {
    if (reader !== null) this.#reader = reader.on('data', (bytes: Buffer) => this.#print(this.#mask.write(bytes)))
  }

  async close(): Promise<void> {
    if (this.writer !== 'pipe') closeSync(this.writer)
    const reader = this.#reader
    if (reader?.closed === false) await waitAtMost(systemClock, LAST_OUTPUT_MS_MAX, once(reader, 'close'))
    reader?.destroy()
    this.#print(this.#mask.end())
  }

  #print(bytes: Buffer): void {
    if (bytes.length > 0) this.#keeper.print(this.#stream, bytes, this.#reader!)
  }
}

function openNamedPipe(path: string, owner: UserIdentity | null): { reader: Socket; writer: number } | undefined {
  let reader: Socket | undefined
  try {
    execFileSync('mkfifo', ['-m', '600', path])
    if (owner !== null) chownSync(path, owner.uid, owner.gid)
    reader = new Socket({ fd: openSync(path, constants.O_RDONLY | constants.O_NONBLOCK), writable: false })
    return { reader, writer: openSync(path, constants.O_WRONLY) }
  } catch {
    reader?.destroy()
    return undefined
  }
}
