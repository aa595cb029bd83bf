/**
 * - `unreachable`: the master does not know whether the task runs. It can come back.
 * - `gone`: it does not run, through no fault of its own.
 * - `ended`: it has exited, or could not be launched.
 */
export type TaskPhase = 'launching' | 'running' | 'killing' | 'unreachable' | 'gone' | 'ended'

const PHASES: Readonly<Record<string, TaskPhase>> = {
  TASK_STAGING: 'launching',
  TASK_STARTING: 'launching',
  TASK_RUNNING: 'running',
  TASK_KILLING: 'killing',
  TASK_UNREACHABLE: 'unreachable',
  // TASK_UNKNOWN does not prove that the task has ended: a master that has lost its registry of agents reports it for
  // tasks that are still running.
  TASK_UNKNOWN: 'unreachable',
  TASK_LOST: 'gone',
  TASK_DROPPED: 'gone',
  TASK_GONE: 'gone',
  TASK_GONE_BY_OPERATOR: 'gone',
  TASK_FINISHED: 'ended',
  TASK_FAILED: 'ended',
  TASK_KILLED: 'ended',
  TASK_ERROR: 'ended',
}

/** Maps a Mesos task state to a phase. Unknown states map to `launching`, which has no effect. */
export function phaseOf(state: string): TaskPhase {
  return PHASES[state] ?? 'launching'
}

/** Whether a KILL call can reach the task. */
export function isKillable(phase: TaskPhase): boolean {
  return phase === 'launching' || phase === 'running' || phase === 'killing'
}
