/** The keeper of a task that runs as a process. */
import { execFile, execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, closeSync, constants as files, openSync, readFileSync, readlinkSync } from 'node:fs'
import { Socket } from 'node:net'
import { constants } from 'node:os'
import { silentLogger } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import { waitAtMost } from '@waiter/schedulers/driver'
import { TASK_ENDS, type TaskEnd, type TaskOutput, type TerminalSize } from '@waiter/services'
import type { UserIdentity } from '../accounts.ts'
import { Cgroup } from '../cgroup.ts'
import { removeTree } from '../clean-up.ts'
import { LAST_OUTPUT_MS_MAX, runToEnd } from '../run-to-end.ts'
import type { ProcessLaunch } from './process-tasks.ts'
import type { TaskKeeping } from './task-driver.ts'
import { keepTask } from './task-keeper.ts'

const SIGNAL_EXIT_BASE = 128

await keepTask(runProcess)

async function runProcess(launch: ProcessLaunch, keeper: TaskKeeping): Promise<TaskEnd | undefined> {
  const { identity, sandbox, terminal } = launch
  const host = { ...launch, clock: systemClock, log: silentLogger }
  const pipes: Pipe[] = []
  let isSpawned = false
  try {
    const [stdout, stderr] = [openPipe('stdout', identity, keeper), openPipe('stderr', identity, keeper)]
    pipes.push(stdout, stderr)
    const outcome = await runToEnd(host, {
      ...launch,
      command: terminal === undefined ? launch.command : wrapInTerminal(launch, terminal),
      ownsDirectory: false,
      cgroup: launch.cgroup === null ? null : Cgroup.find(launch.cgroup),
      outputs: [stdout.writer, stderr.writer],
      signal: keeper.stop,
      graceMs: keeper.graceMs,
      onSpawn: ({ pid, stdin }) => {
        isSpawned = true
        keeper.attach({ stdin, signal: name => signalGroup(pid, name), resize: size => resize(pid, identity, size) })
      },
    })
    if (outcome.kind === 'aborted') return undefined
    if (outcome.kind === 'memory-limit') return TASK_ENDS.memoryLimit(launch.memMb)
    return TASK_ENDS.exited(outcome.code ?? SIGNAL_EXIT_BASE + constants.signals[outcome.signal!])
  } catch (cause) {
    if (isSpawned) throw cause
    return TASK_ENDS.notStarted(`${(cause as Error).message}.`)
  } finally {
    keeper.flush()
    await Promise.all(pipes.map(pipe => pipe.close()))
    removeTree(sandbox, silentLogger)
  }
}

interface Pipe {
  readonly writer: number
  close(): Promise<void>
}

/** Opens a named pipe. Node would give the command a socket, which it could not open as `/dev/stdout`. */
function openPipe(stream: TaskOutput['stream'], owner: UserIdentity | null, keeper: TaskKeeping): Pipe {
  execFileSync('mkfifo', ['-m', '600', stream])
  const reader = new Socket({ fd: openSync(stream, files.O_RDONLY | files.O_NONBLOCK), writable: false })
  const writer = openSync(stream, files.O_WRONLY)
  if (owner !== null) chownSync(stream, owner.uid, owner.gid)
  reader.on('data', (bytes: Buffer) => keeper.print(stream, bytes, reader))
  return {
    writer,
    close: async () => {
      closeSync(writer)
      await waitAtMost(systemClock, LAST_OUTPUT_MS_MAX, once(reader, 'close'))
      reader.destroy()
    },
  }
}

/** Node cannot open a pseudo-terminal, so the program `script` of util-linux does. It runs `$SHELL -c`. */
function wrapInTerminal({ shell, command }: ProcessLaunch, { rows, columns }: TerminalSize): string {
  const inner = `command -p stty rows ${rows} cols ${columns}; exec ${quote(shell)} -c ${quote(command)}`
  const missing = 'This host lacks the program script (util-linux), which gives a command its terminal.'
  return `program=$(command -pv script) || { echo ${quote(missing)} >&2; exit 127; }
SHELL=${quote(shell)} exec "$program" -qefc ${quote(inner)} /dev/null`
}

function quote(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`
}

function signalGroup(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(-pid, name)
  } catch {
    // The command has just ended.
  }
}

/** Sets the size of the terminal that `script` has given to its child. The child chooses the path, so its user does. */
function resize(pid: number, identity: UserIdentity | null, { rows, columns }: TerminalSize): void {
  try {
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').trim().split(' ')
    const path = readlinkSync(`/proc/${children.at(-1)}/fd/0`)
    const args = ['-F', path, 'rows', String(rows), 'cols', String(columns)]
    if (/^\/dev\/pts\/\d+$/.test(path))
      execFile('stty', args, { uid: identity?.uid, gid: identity?.gid }, () => undefined)
  } catch {
    // The command has no terminal, or has just ended.
  }
}
