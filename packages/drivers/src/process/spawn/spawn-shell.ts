import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, constants, fchownSync, openSync } from 'node:fs'
import { join } from 'node:path'
import type { UserIdentity } from '../accounts.ts'
import { becomeUser } from '../become-user.ts'
import { moveToCgroup } from '../cgroup.ts'
import { readStat } from '../process-table.ts'

/** The files in the working directory that an instance writes to. */
export const OUTPUT_NAMES = ['stdout', 'stderr'] as const

/** Everything that a shell is started with. It is plain data, so the fork server can receive it. */
export interface ShellSpawn {
  readonly shell: string
  readonly command: string
  readonly directory: string
  readonly environment: Readonly<Record<string, string>>
  readonly identity: UserIdentity | null
  /** The file that the shell finds open as descriptor 3. */
  readonly prelude: string
  /** A cgroup of version 2. The shell waits at descriptor 4 until it has been moved there. */
  readonly gatedCgroup: string | null
}

/** How a process ended. Both are null when that is not known. */
export interface Exit {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
}

/** A process that Waiter has started. */
export interface Child {
  readonly pid: number
  readonly startTicks: number
  /** Resolves with null when its parent has gone: the process may still run, but nothing will report its exit. */
  readonly exited: Promise<Exit | null>
  /** Lets Waiter's process end while the child runs. */
  unref(): void
}

/** Reports a problem that does not prevent the start. */
export type Warn = (details: { readonly pid: number; readonly cause: string }, message: string) => void

/** Starts a shell as a child of this process. Nothing runs when it throws. */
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
    // A child is not reaped before the event loop turns, so its entry exists even if it has ended already.
    startTicks: readStat(pid)?.startTicks ?? 0,
    exited: new Promise(resolve => child.once('exit', (code, signal) => resolve({ code, signal }))),
    unref: () => child.unref(),
  }
}

function spawnWithFiles(wanted: ShellSpawn): ChildProcess {
  const { directory, identity } = wanted
  const files: number[] = []
  try {
    for (const name of OUTPUT_NAMES) files.push(openOutput(directory, name, identity))
    files.push(openSync(wanted.prelude, 'r'))
    const bash = { program: wanted.shell, args: ['-c', wanted.command], environment: wanted.environment }
    const { program, args, environment, ...ids } = becomeUser(bash, identity)
    return spawn(program, args, {
      cwd: directory,
      detached: true, // its own session and group: signals reach all of it, and it outlives Waiter
      env: environment,
      stdio: ['ignore', ...files, ...(wanted.gatedCgroup === null ? [] : ['pipe' as const])],
      ...ids,
    })
  } finally {
    for (const file of files) closeSync(file)
  }
}

/** In append mode the child writes at the right place after a rotation, and after Waiter has died. */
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
  try {
    await moveToCgroup(cgroup, pid)
  } finally {
    gate?.destroy()
  }
}
