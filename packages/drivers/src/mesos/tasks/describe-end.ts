import { describeExit, type Ending } from '@waiter/schedulers/driver'
import type { TaskStatus } from '../api/messages.ts'
import { hideSignatures } from './fetch-release.ts'

const MESSAGE_CHARS_MAX = 500
/** Extracts the exit code from a status message, which is the only place where Mesos executors report it. */
const EXIT = /^(?:Command|Container) exited with status (\d+)/
/** 128 + SIGKILL. */
const KILLED_EXIT_CODE = 137

/** Describes the end of a task that Waiter did not stop. */
export function describeEnd(
  status: Pick<TaskStatus, 'state' | 'reason' | 'message' | 'healthy'>,
  wasHealthy: boolean,
): Ending {
  const { state, reason, healthy } = status
  const [message = ''] = hideSignatures(status.message ?? reason ?? '')
    .slice(0, MESSAGE_CHARS_MAX)
    .split('\n')
  if (reason === 'REASON_CONTAINER_LIMITATION_MEMORY' || message.startsWith('Memory limit exceeded'))
    return describeExit({ exitCode: KILLED_EXIT_CODE, isOutOfMemory: true }, wasHealthy)
  const report = `Mesos reports ${state}${message && `: ${message}`}`
  // The task was killed externally, e.g. by an agent drain. Mesos also reports a failed health check as TASK_KILLED.
  if (state === 'TASK_KILLED' || state === 'TASK_KILLING')
    return { state: healthy === false ? 'failed' : 'killed', message: report }
  const exitCode = state === 'TASK_FINISHED' ? '0' : EXIT.exec(message)?.[1]
  return exitCode === undefined
    ? { state: 'failed', message: report }
    : describeExit({ exitCode: Number(exitCode) }, wasHealthy)
}
