import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, mkdirSync, openSync } from 'node:fs'
import { constants } from 'node:os'
import { dirname } from 'node:path'

export interface ContainerExit {
  readonly exitCode: number
  readonly signal: number | undefined
}

/** A running container. */
export interface RunningContainer {
  readonly ended: Promise<ContainerExit>
  readonly pid: number | undefined
  signal(name: NodeJS.Signals): void
}

export interface ProcessWish {
  readonly command: readonly string[]
  readonly directory: string
  readonly environment: Readonly<Record<string, string>>
  readonly logFile: string
}

/**
 * Starts a local process in its own process group, with stdout and stderr in one file. Throws if the program does not
 * exist.
 */
export async function startProcess(wish: ProcessWish): Promise<RunningContainer> {
  const { command, directory, environment, logFile } = wish
  mkdirSync(directory, { recursive: true })
  mkdirSync(dirname(logFile), { recursive: true })
  const output = openSync(logFile, 'a')
  try {
    const [program = '', ...args] = command
    const child = spawn(program, args, {
      cwd: directory,
      env: environment,
      stdio: ['ignore', output, output],
      detached: true,
    })
    const ended = new Promise<ContainerExit>(resolve => {
      child.once('exit', (code, signal) => resolve(readExit(code, signal)))
    })
    await new Promise<void>((resolve, reject) => {
      child.once('spawn', resolve)
      child.once('error', reject)
    })
    return { ended, pid: child.pid, signal: name => signalGroup(child, name) }
  } finally {
    closeSync(output)
  }
}

/** Starts a container without a process, which runs until it is stopped. */
export function startNothing(): RunningContainer {
  const { promise, resolve } = Promise.withResolvers<ContainerExit>()
  return { ended: promise, pid: undefined, signal: name => resolve(readExit(null, name)) }
}

function readExit(code: number | null, signal: NodeJS.Signals | null): ContainerExit {
  if (signal === null) return { exitCode: code ?? 0, signal: undefined }
  return { exitCode: 128 + constants.signals[signal], signal: constants.signals[signal] }
}

function signalGroup({ pid }: ChildProcess, name: NodeJS.Signals): void {
  if (pid === undefined) return
  try {
    process.kill(-pid, name)
  } catch {
    // The process has already exited.
  }
}
