import { describeExit, type Ending } from '@waiter/schedulers/driver'
import type { TaskStatus } from '../api/messages.ts'
import { hideSignatures } from './fetch-release.ts'

/** A longer message loses its middle, because Mesos puts the cause after long paths. */
const MESSAGE_CHARS_MAX = 500
/** Extracts the exit code from a status message, which is the only place where Mesos executors report it. */
const EXIT = /^(?:Command|Container) exited with status (\d+)/
const SIGNAL = /^(?:Command|Container) terminated with signal (.+?)(?: \(core dumped\))?$/
/** Mesos reports a signal by the description that glibc gives it. */
const SIGNAL_NAMES: ReadonlyMap<string, string> = new Map([
  ['Hangup', 'SIGHUP'],
  ['Interrupt', 'SIGINT'],
  ['Quit', 'SIGQUIT'],
  ['Illegal instruction', 'SIGILL'],
  ['Trace/breakpoint trap', 'SIGTRAP'],
  ['Aborted', 'SIGABRT'],
  ['Bus error', 'SIGBUS'],
  ['Floating point exception', 'SIGFPE'],
  ['Killed', 'SIGKILL'],
  ['User defined signal 1', 'SIGUSR1'],
  ['Segmentation fault', 'SIGSEGV'],
  ['User defined signal 2', 'SIGUSR2'],
  ['Broken pipe', 'SIGPIPE'],
  ['Alarm clock', 'SIGALRM'],
  ['Terminated', 'SIGTERM'],
  ['CPU time limit exceeded', 'SIGXCPU'],
  ['File size limit exceeded', 'SIGXFSZ'],
  ['Bad system call', 'SIGSYS'],
])
/** 128 + SIGKILL. */
const KILLED_EXIT_CODE = 137

/** Describes the end of a task that Waiter did not stop. */
export function describeEnd(
  status: Pick<TaskStatus, 'state' | 'reason' | 'message' | 'healthy'>,
  wasHealthy: boolean,
): Ending {
  const { state, reason, healthy } = status
  const message = shorten(hideSignatures(status.message ?? reason ?? ''))
  if (reason === 'REASON_CONTAINER_LIMITATION_MEMORY' || message.startsWith('Memory limit exceeded'))
    return describeExit({ exitCode: KILLED_EXIT_CODE, isOutOfMemory: true }, wasHealthy)
  const report = `Mesos reports ${state}${message && `: ${message}`}`
  // The task was killed externally, e.g. by an agent drain. Mesos also reports a failed health check as TASK_KILLED.
  if (state === 'TASK_KILLED' || state === 'TASK_KILLING')
    return { state: healthy === false ? 'failed' : 'killed', message: report }
  const signal = SIGNAL_NAMES.get(SIGNAL.exec(message)?.[1] ?? '')
  if (signal !== undefined)
    return { state: 'failed', message: `Killed by signal ${signal}`, endCause: { kind: 'signal', signal } }
  const exitCode = state === 'TASK_FINISHED' ? '0' : EXIT.exec(message)?.[1]
  return exitCode === undefined
    ? { state: 'failed', message: report }
    : describeExit({ exitCode: Number(exitCode) }, wasHealthy)
}

function shorten(text: string): string {
  const [line = ''] = text.split('\n', 1)
  const half = MESSAGE_CHARS_MAX / 2
  return line.length <= MESSAGE_CHARS_MAX ? line : `${line.slice(0, half)} … ${line.slice(-half)}`
}
