import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, constants, fchownSync, openSync } from 'node:fs'
import { join } from 'node:path'
import type { UserIdentity } from '../accounts.ts'
import { moveToCgroup } from '../cgroup.ts'
import type { PrivateMount } from '../dotless/private-mount.ts'
import { placeCommand } from '../place-command.ts'
import { readStat } from '../process-table.ts'

/** The files in the working directory that an instance writes to. */
export const OUTPUT_NAMES = ['stdout', 'stderr'] as const

/**
 * The parameters for spawning an instance's shell. They are plain data, so that they can be sent to the helper process
 * that spawns shells during bursts (the fork server).
 */
export interface ShellSpawn {
  readonly shell: string
  readonly command: string
  /** The directory for the output files. */
  readonly directory: string
  /** The directory in which the shell starts. Default: `directory`. */
  readonly workingDirectory?: string
  readonly mount?: PrivateMount | undefined
  readonly environment: Readonly<Record<string, string>>
  readonly identity: UserIdentity | null
  /** The path of the Bash prelude, which is passed to the shell as file descriptor 3. */
  readonly prelude: string
  /** The path of a v2 cgroup. The shell blocks on file descriptor 4 until it has been moved into this cgroup. */
  readonly gatedCgroup: string | null
}

/** How a process exited. Both fields are null if that is unknown. */
export interface Exit {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
}

/** A process that Waiter has started. */
export interface Child {
  readonly pid: number
  readonly startTicks: number
  /**
   * Resolves with the exit status, or with null if the fork server has exited. The process may then still be running.
   */
  readonly exited: Promise<Exit | null>
  /** Lets the process run on unwatched. It then keeps neither Waiter running, nor the caller's objects in memory. */
  detach(): void
}

/** Reports a problem that does not prevent the start. */
export type Warn = (details: { readonly pid: number; readonly cause: string }, message: string) => void

/** Starts a shell as a child of this process. If this throws, no process was started. */
export async function spawnShell(wanted: ShellSpawn, warn: Warn): Promise<Child> {
  const child = spawnWithFiles(wanted)
  const { pid } = child
  if (pid === undefined) throw (await once(child, 'error'))[0]
  child.on('error', cause => warn({ pid, cause: String(cause) }, 'child process reported an error'))
  if (wanted.gatedCgroup !== null) {
    openGate(child, pid, wanted.gatedCgroup).catch(cause =>
      warn({ pid, cause: String(cause) }, 'an instance runs outside of its cgroup'),
    )
  }
  return {
    pid,
    // Node reaps a child only in a later event loop iteration, so `/proc/PID/stat` exists even if the child has exited.
    startTicks: readStat(pid)?.startTicks ?? 0,
    exited: new Promise(resolve => child.once('exit', (code, signal) => resolve({ code, signal }))),
    detach: () => detach(child),
  }
}

function detach(child: ChildProcess): void {
  child.removeAllListeners('exit').removeAllListeners('error')
  child.on('error', () => undefined).unref()
}

function spawnWithFiles(wanted: ShellSpawn): ChildProcess {
  const { directory, identity } = wanted
  using opened = new DisposableStack()
  const files = OUTPUT_NAMES.map(name => opened.adopt(openOutput(directory, name, identity), closeSync))
  files.push(opened.adopt(openSync(wanted.prelude, 'r'), closeSync))
  const bash = { program: wanted.shell, args: ['-c', wanted.command], environment: wanted.environment }
  const place = { identity, directory: wanted.workingDirectory ?? directory, mount: wanted.mount }
  const { program, args, environment, cwd, ...ids } = placeCommand(bash, place)
  return spawn(program, args, {
    cwd,
    detached: true, // its own session and group: signals reach all of it, and it outlives Waiter
    env: environment,
    stdio: ['ignore', ...files, ...(wanted.gatedCgroup === null ? [] : ['pipe' as const])],
    ...ids,
  })
}

/**
 * Opens an output file in append mode, so that the child writes at the end even after a rotation or a crash of Waiter.
 */
function openOutput(directory: string, name: string, owner: UserIdentity | null): number {
  const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_APPEND | constants.O_NOFOLLOW
  const file = openSync(join(directory, name), flags, 0o600)
  if (owner !== null) fchownSync(file, owner.uid, owner.gid)
  return file
}

/** Moves a shell into its cgroup, then lets it continue. */
async function openGate(child: ChildProcess, pid: number, cgroup: string): Promise<void> {
  const gate = child.stdio[4]
  gate?.on('error', () => undefined) // the shell has ended
  await moveToCgroup(cgroup, pid).finally(() => gate?.destroy())
}
