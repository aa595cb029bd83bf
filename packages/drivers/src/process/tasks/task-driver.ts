import type { Readable, Writable } from 'node:stream'
import type { TaskEnd, TaskInput, TaskOrder, TaskOutput, TerminalSize } from '@waiter/services'
import type { UserIdentity } from '../accounts.ts'
import type { StartAdditions } from '../start-steps.ts'

/** A task whose start steps have run. */
export interface TaskStart {
  readonly id: string
  readonly order: TaskOrder
  readonly identity: UserIdentity | null
  /** The variables of the service and of the start steps. */
  readonly environment: Readonly<Record<string, string>>
  readonly additions: StartAdditions
}

/** A control process has one driver for the tasks that run as processes, and one for those in containers. */
export interface TaskDriver {
  /** The path of the keeper's program, which calls `keepTask`. */
  readonly program: string
  /** @throws WaiterError if this host cannot run the task now */
  check?(): Promise<void>
  /** Returns the JSON that the keeper's `RunTask` gets. */
  describe(start: TaskStart): Promise<object>
  /** Ends and removes whatever is left of a task whose keeper has gone. */
  clear(id: string): Promise<void>
}

/** Runs a task's command in its keeper. It resolves when nothing of it runs, with undefined if `stop` has ended it. */
export type RunTask<Launch> = (launch: Launch, keeper: TaskKeeping) => Promise<TaskEnd | undefined>

/** A keeper offers these functions to the code that runs its command. */
export interface TaskKeeping {
  readonly stop: AbortSignal
  /** The time from SIGTERM to SIGKILL. */
  readonly graceMs: number
  /** Takes the output of a stream. The keeper pauses `source` while its client is behind. */
  print(stream: TaskOutput['stream'], bytes: Buffer, source: Readable): void
  /** Says that the command has ended, so that its last output is taken without a pause. */
  flush(): void
  attach(controls: TaskControls): void
}

export interface TaskControls {
  readonly stdin: Writable
  signal(name: NonNullable<TaskInput['signal']>): void
  resize(size: TerminalSize): void
}
