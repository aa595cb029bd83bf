/** The keeper of a task that runs as a process. */
import { execFile } from 'node:child_process'
import { readFileSync, readlinkSync, writeFileSync } from 'node:fs'
import { constants, setPriority } from 'node:os'
import { TASK_ENDS } from '@waiter/applications'
import { attempt, quoteWord, silentLogger } from '@waiter/base'
import { Cgroup, openRelay, removeProvided, removeTree, type UserIdentity } from '@waiter/drivers/process-parts'
import type { TaskKeeping } from '@waiter/drivers/tasks'
import type { TaskEnd, TerminalSize } from '@waiter/services'
import { OutputPipe } from './output-pipe.ts'
import type { ProcessLaunch } from './process-tasks.ts'
import { runToEnd } from './run-to-end.ts'
import { keepTask } from './task-keeper.ts'

const SIGNAL_EXIT_BASE = 128
/** Gives a task about a tenth of the CPU time of an instance that competes with it. */
const NICENESS = 10

await keepTask(runProcess)

async function runProcess(launch: ProcessLaunch, keeper: TaskKeeping): Promise<TaskEnd | undefined> {
  const { identity, sandbox, terminal } = launch
  const pipes: OutputPipe[] = []
  let isSpawned = false
  try {
    pipes.push(new OutputPipe('stdout', launch, keeper))
    if (!launch.joinsOutputs) pipes.push(new OutputPipe('stderr', launch, keeper))
    const cgroup = launch.cgroup === null ? null : Cgroup.find(launch.cgroup)
    const relay = launch.relay && (await openRelay(launch.relay))
    const outcome = await runToEnd({
      ...launch,
      environment: { ...launch.environment, ...relay?.environment },
      command: terminal === undefined ? launch.command : wrapInTerminal(launch, terminal),
      cgroup,
      outputs: [pipes[0]!.writer, pipes[1]?.writer ?? 'ignore'],
      signal: keeper.stop,
      graceMs: keeper.graceMs,
      onSpawn: ({ pid, stdin, outputs }) => {
        isSpawned = true
        relay?.serve({ pid, uid: identity?.uid ?? process.getuid!() })
        for (const [index, pipe] of pipes.entries()) pipe.read(outputs[index] ?? null)
        if (launch.hasLowPriority) lowerPriority(pid)
        keeper.attach({ stdin, signal: name => signalGroup(pid, name), resize: size => resize(pid, identity, size) })
      },
    }).finally(relay?.cancel)
    if (outcome.kind === 'aborted') return undefined
    if (outcome.kind === 'memory-limit') return TASK_ENDS.memoryLimit(launch.memMb)
    if (outcome.signal === null) return TASK_ENDS.exited(outcome.code!)
    return { ...TASK_ENDS.exited(SIGNAL_EXIT_BASE + constants.signals[outcome.signal]), signal: outcome.signal }
  } catch (cause) {
    if (isSpawned) throw cause
    return TASK_ENDS.notStarted(`${(cause as Error).message}.`)
  } finally {
    keeper.flush()
    await Promise.all(pipes.map(pipe => pipe.close()))
    removeProvided(launch.shares)
    if (!launch.leavesHome) removeTree(sandbox, silentLogger)
  }
}

/** Without cgroups, Linux may share the CPU among sessions or among processes, so both weights are lowered. */
function lowerPriority(pid: number): void {
  // This kernel may lack a setting, or Waiter itself may run with a lower priority.
  attempt(() => setPriority(pid, NICENESS))
  attempt(() => writeFileSync(`/proc/${pid}/autogroup`, String(NICENESS)))
}

/** Node cannot open a pseudo-terminal, so the program `script` of util-linux does. It runs `$SHELL -c`. */
function wrapInTerminal({ shell, command }: ProcessLaunch, { rows, columns }: TerminalSize): string {
  const inner = `command -p stty rows ${rows} cols ${columns}; exec ${quoteWord(shell)} -c ${quoteWord(command)}`
  const missing = 'This host lacks the program script (util-linux), which gives a command its terminal.'
  return `program=$(command -pv script) || { echo ${quoteWord(missing)} >&2; exit 127; }
SHELL=${quoteWord(shell)} exec "$program" -qefc ${quoteWord(inner)} /dev/null`
}

function signalGroup(pid: number, name: NodeJS.Signals): void {
  attempt(() => process.kill(-pid, name)) // The command may have just ended.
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
