import { spawn } from 'node:child_process'
import { appendFileSync, closeSync, mkdirSync, openSync } from 'node:fs'
import { join } from 'node:path'
import type { TaskInfo } from '../messages.ts'

/** The images that an agent can pull, each with its entry point. An image without one runs no process. */
export type Images = Readonly<Record<string, { readonly command?: readonly string[] }>>

export interface Execution {
  /** Resolves with Mesos's description of the exit, such as `exited with status 3`. */
  readonly ended: Promise<string>
  signal(name: 'SIGTERM' | 'SIGKILL'): void
}

const SIGNAL_NAMES: Readonly<Record<string, string>> = {
  SIGTERM: 'Terminated',
  SIGKILL: 'Killed',
  SIGSEGV: 'Segmentation fault',
  SIGABRT: 'Aborted (core dumped)',
}
/** The executor's own lines in stderr. The date has eight digits if Mesos was built with glog 0.6 or newer. */
const EXECUTOR_LINES = [
  'I0101 00:00:00.000000  4711 exec.cpp:164] Version: 1.11.0\n',
  'I20240101 00:00:00.000000  4711 executor.cpp:190] Received LAUNCH event\n',
].join('')
/** Linux's limit on one argument, and the error number with which Mesos's child process then exits. */
const ARGUMENT_BYTES_MAX = 128 * 1024
const E2BIG = 7

export function imageOf({ container }: TaskInfo): string | undefined {
  return container?.docker?.image ?? container?.mesos?.image?.docker?.name
}

/**
 * Runs a task as Mesos's command executor does. As in Mesos, the task gets no environment variable with its assigned
 * ports.
 */
export function execute(task: TaskInfo, sandbox: string, images: Images): Execution {
  const [program, ...args] = commandLineOf(task, images)
  const { promise: ended, resolve } = Promise.withResolvers<string>()
  const endBy = (name: string): void => resolve(`terminated with signal ${SIGNAL_NAMES[name] ?? name}`)
  if (program === undefined) return { ended, signal: endBy }

  mkdirSync(sandbox, { recursive: true })
  appendFileSync(join(sandbox, 'stderr'), EXECUTOR_LINES)
  // The executor passes the command, which has the variables, and the variables again to its launcher in one argument.
  if (Buffer.byteLength(JSON.stringify([task.command, task.command?.environment])) > ARGUMENT_BYTES_MAX)
    return { ended: Promise.resolve(`exited with status ${E2BIG}`), signal: () => undefined }
  const outputs = ['stdout', 'stderr'].map(name => openSync(join(sandbox, name), 'a'))
  const env = {
    PATH: process.env.PATH,
    MESOS_SANDBOX: sandbox,
    MESOS_DIRECTORY: sandbox,
    MESOS_EXECUTOR_ID: task.task_id.value,
    // If the test dies, the guard process finds its leftover processes by this variable.
    GUARDED_WAITER_SANDBOX: sandbox,
    ...Object.fromEntries((task.command?.environment?.variables ?? []).map(({ name, value }) => [name, value])),
  }
  const child = spawn(program, args, { cwd: sandbox, env, stdio: ['ignore', ...outputs], detached: true })
  outputs.forEach(closeSync)
  let group = child.pid
  const signal = (name: NodeJS.Signals): void => {
    try {
      if (group !== undefined) process.kill(-group, name)
    } catch {
      // The process group has already exited.
    }
  }
  child.once('error', () => resolve('exited with status 1'))
  child.once('exit', (code, name) => {
    // Kill the remaining processes, because a container ends when its main process exits.
    signal('SIGKILL')
    group = undefined
    if (name === null) resolve(`exited with status ${code}`)
    else endBy(name)
  })
  return { ended, signal }
}

function commandLineOf(task: TaskInfo, images: Images): readonly string[] {
  const { shell = true, value, arguments: argv = [] } = task.command ?? {}
  if (shell) return ['/bin/sh', '-c', value ?? 'exit 1']
  // In Mesos, `arguments` begins with the program's own name (argv[0]), so skip that element.
  if (value !== undefined) return [value, ...argv.slice(1)]
  return images[imageOf(task) ?? '']?.command ?? []
}
