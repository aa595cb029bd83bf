import type { TaskEnd, TaskQuery, TaskReport, TaskState } from '@waiter/services'

export const TASK_WAIT_MS_MAX = 20_000
/** A task's code is kept for a day after its last use, so no task may run longer. */
export const TASK_MS_MAX: number = 24 * 3_600_000
/** Ids are used as names of files and containers. */
export const TASK_ID: RegExp = /^[a-z0-9][a-z0-9-]{7,63}$/

/** Whether a task has run or was refused, and will not run from now on. */
export function isTaskOver({ kind }: TaskState): boolean {
  return kind === 'ended' || kind === 'lost'
}

/** Creates a report without output. */
export function reportTaskState(state: TaskState, { from }: TaskQuery): TaskReport {
  return { state, output: [], next: from, skipped: 0 }
}

/** The exit codes are those of the programs `timeout` and `docker run`, and of a process that SIGKILL or SIGTERM ends. */
export const TASK_ENDS = {
  exited: (exitCode: number): TaskEnd => end('exited', exitCode, `The command exited with code ${exitCode}.`),
  notStarted: (why: string): TaskEnd => end('not-started', 125, `The command did not start. ${why}`),
  timeLimit: (timeMsMax: number): TaskEnd =>
    end('time-limit', 124, `The command was stopped, because it took more than ${timeMsMax / 1000} s.`),
  memoryLimit: (memMb: number): TaskEnd =>
    end('memory-limit', 137, `The command needs more than its limit of ${memMb} MiB of memory. Raise mem.`),
  stopped: (why: string): TaskEnd => end('stopped', 143, `The command was stopped, because ${why}.`),
  barred: (why: string): TaskEnd => end('not-started', 125, `The command did not start, because ${why}.`),
} as const

function end(cause: TaskEnd['cause'], exitCode: number, message: string): TaskEnd {
  return { kind: 'ended', cause, exitCode, message }
}
