import { execFileSync } from 'node:child_process'
import { constants, openSync } from 'node:fs'
import { Socket } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { TASK_ENDS } from '@waiter/applications'
import { systemClock } from '@waiter/base/node'
import { waitAtMost } from '@waiter/schedulers/driver'
import type { TaskEnd } from '@waiter/services'
import type { TaskKeeping } from '../../../tasks/keeper.ts'

/** `COMMAND_SHELL` waits for the last one. */
const PIPES = ['control', 'stdin', 'stdout', 'stderr', 'status']
const EXIT_KILLED = 137
/** How long the last output may take to arrive. */
const LAST_OUTPUT_MS_MAX = 5_000

/** The keeper's ends of the pipes to `COMMAND_SHELL` in the command's container. */
export class CommandPipes {
  readonly #control: Socket
  readonly #stdin: Socket
  readonly #outputs: readonly { stream: 'stdout' | 'stderr'; pipe: Socket; closed: Promise<unknown> }[]
  readonly #status: AsyncIterator<string, undefined>

  constructor(directory: string) {
    // The user of the command's image is unknown.
    process.umask(0)
    execFileSync('mkfifo', PIPES, { cwd: directory })
    const open = (name: string, isWriter: boolean): Socket => {
      // A pipe that is open for both directions need not wait for its reader.
      const fd = openSync(join(directory, name), (isWriter ? constants.O_RDWR : 0) | constants.O_NONBLOCK)
      return new Socket({ fd, readable: !isWriter, writable: isWriter }).on('error', () => undefined)
    }
    this.#control = open('control', true)
    this.#stdin = open('stdin', true)
    this.#stdin.once('finish', () => this.#stdin.destroy())
    this.#outputs = (['stdout', 'stderr'] as const).map(stream => {
      const pipe = open(stream, false)
      return { stream, pipe, closed: new Promise(resolve => pipe.once('close', resolve)) }
    })
    this.#status = createInterface({ input: open('status', false) })[Symbol.asyncIterator]()
  }

  /** Resolves when the command's container runs. */
  async untilReady(): Promise<void> {
    await this.#status.next()
  }

  /** See `RunTask`. */
  async run(keeper: TaskKeeping, hasInput: boolean): Promise<TaskEnd | undefined> {
    if (keeper.stop.aborted) return undefined
    const tell = (line: string): void => void this.#control.write(`${line}\n`)
    for (const { stream, pipe } of this.#outputs) pipe.on('data', (bytes: Buffer) => keeper.print(stream, bytes, pipe))
    if (!hasInput) this.#stdin.end()
    tell('begin')
    keeper.attach({
      stdin: this.#stdin,
      signal: name => tell(`signal ${name.slice('SIG'.length)}`),
      resize: ({ rows, columns }) => tell(`size rows ${rows} cols ${columns}`),
    })
    keeper.stop.addEventListener('abort', () => {
      tell('signal TERM')
      systemClock.schedule(keeper.graceMs, () => tell('signal KILL'))
    })
    // The pipe ends without a line if the shell was killed together with the command.
    const { value: line = '' } = await this.#status.next()
    keeper.flush()
    await waitAtMost(systemClock, LAST_OUTPUT_MS_MAX, Promise.all(this.#outputs.map(({ closed }) => closed)))
    // The pod is deleted at the end of its task, and the output with it.
    await keeper.untilRead()
    return keeper.stop.aborted ? undefined : TASK_ENDS.exited(/^\d{1,3}$/.test(line) ? Number(line) : EXIT_KILLED)
  }
}
