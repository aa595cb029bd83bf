import { type ChildProcess, spawn } from 'node:child_process'
import { addAbortListener, once } from 'node:events'
import type { Readable, Writable } from 'node:stream'
import { MIB, silentLogger } from '@waiter/base'
import { systemClock as clock } from '@waiter/base/node'
import {
  type Cgroup,
  endTree,
  Members,
  MemoryUse,
  moveToCgroup,
  type ProcessTree,
  placeCommand,
  readStat,
  UNVEIL,
} from '@waiter/drivers/process-parts'
import { waitAtMost } from '@waiter/schedulers/driver'
import type { ProcessLaunch } from './process-tasks.ts'

const MEMORY_CHECK_MS = 1_000

/** The command of a task, in its keeper. Its `WAITER_SANDBOX` is `sandbox`. */
interface Command extends Omit<ProcessLaunch, 'cgroup'> {
  readonly cgroup: Cgroup | null
  /** Stdout and stderr, as `spawn` takes them. The caller reads and closes a `pipe`. */
  readonly outputs: readonly [number | 'pipe', number | 'pipe' | 'ignore']
  /** Stops the command, which has `graceMs` from SIGTERM to SIGKILL. */
  readonly signal: AbortSignal
  readonly graceMs: number
  /** Called when the process exists, and before the command begins. */
  onSpawn(child: {
    readonly pid: number
    readonly stdin: Writable
    readonly outputs: readonly (Readable | null)[]
  }): void
}

type Outcome =
  | { readonly kind: 'exited'; readonly code: number | null; readonly signal: NodeJS.Signals | null }
  | { readonly kind: 'memory-limit' }
  | { readonly kind: 'aborted' }

/** Runs a command as its user and within its memory. None of its processes is left when this returns or throws. */
export async function runToEnd(run: Command): Promise<Outcome> {
  const { shell, outputs, directory, sandbox, cgroup, environment } = run
  const owned = run.ownsDirectory ? directory : sandbox
  const members = new Members(path => (`${path}/`.startsWith(`${owned}/`) ? sandbox : null))
  let tree: ProcessTree = { pid: null, startTicks: null, sandbox, cgroup, known: new Set() }
  let child: ChildProcess | undefined
  try {
    if (run.signal.aborted) return { kind: 'aborted' }
    const args = ['--norc', '-c', renderWrapper(run), shell, run.command]
    const { program, cwd, uid, gid, ...start } = placeCommand({ program: shell, args, environment }, run)
    const options = { cwd, detached: true, env: start.environment, uid, gid }
    child = spawn(program, start.args, { ...options, stdio: ['pipe', ...outputs, 'pipe'] })
    if (child.pid === undefined) throw (await once(child, 'error'))[0]
    tree = { ...tree, pid: child.pid, startTicks: readStat(child.pid)?.startTicks ?? 0 }
    return await supervise(run, { child, tree, members })
  } finally {
    await endTree(tree, members, silentLogger, run.signal.aborted ? run.graceMs : 0)
    for (const stream of [child?.stdin, child?.stdio[3]]) stream?.destroy()
  }
}

/**
 * Renders the wrapper of the command. It waits for a line on descriptor 3, which the keeper sends when the limits are
 * in place. If that closes because the keeper has died, it kills its process group. The input passes through `cat`, because
 * Node gives a child a socket, which cannot be opened as `/dev/stdin`. Neither helper is a child of the command, which may
 * wait for all its children. The wrapper also collects the shell that starts `cat`: if `script` inherited that child, it
 * would return the child's exit code in place of the command's.
 */
function renderWrapper({ openFiles, hasInput, joinsOutputs }: Command): string {
  const ignoreSignals = "trap '' HUP INT QUIT USR1 USR2"
  return `${joinsOutputs ? 'exec 2>&1; ' : ''}read -r -u 3 _ || exit 1
( { ${ignoreSignals}; read -r -u 3 _; kill -KILL 0; } >/dev/null 2>&1 & )
exec 3<&- ${hasInput ? `< <(${ignoreSignals}; command -p cat <&0 2>/dev/null &); wait $! 2>/dev/null || :` : '</dev/null'}
${UNVEIL}${openFiles === null ? '' : `ulimit -S -n ${openFiles} 2>/dev/null`}
exec "$0" -c "$1"`
}

interface Started {
  readonly child: ChildProcess
  readonly tree: ProcessTree
  readonly members: Members
}

/** Applies the limits, lets the command begin, and waits until it exits, breaks its limit or is stopped. */
async function supervise(run: Command, started: Started): Promise<Outcome> {
  const { child, tree, members } = started
  const { cgroup, signal } = run
  const memory = new MemoryUse(cgroup)
  const limitBytes = run.memMb * MIB
  const ended = Promise.withResolvers<void>()
  let outcome: Outcome | undefined
  const end = (first: Outcome): void => {
    outcome ??= first
    ended.resolve()
  }
  const gate = child.stdio[3] as Writable
  for (const stream of [gate, child.stdin!]) stream.on('error', () => undefined) // The exit of the shell reports it.
  child.once('exit', (code, signalName) => end({ kind: 'exited', code, signal: signalName }))
  using _listener = addAbortListener(signal, () => end({ kind: 'aborted' }))
  run.onSpawn({ pid: tree.pid!, stdin: child.stdin!, outputs: [child.stdout, child.stderr] })
  // Outside its cgroup, the command is held to its limit by the measurement below.
  if (cgroup !== null) await moveToCgroup(cgroup.path, tree.pid!).catch(() => undefined)
  for (const path of cgroup?.version === 1 ? run.shares : []) await moveToCgroup(path, tree.pid!).catch(() => undefined)
  gate.write('\n')
  while (outcome === undefined) {
    await waitAtMost(clock, MEMORY_CHECK_MS, ended.promise)
    const usedBytes = await memory.findOveruse(() => members.of(tree), limitBytes, clock.nowMs())
    if (usedBytes !== null) return { kind: 'memory-limit' }
  }
  return memory.findKill(limitBytes) === null ? outcome : { kind: 'memory-limit' }
}
