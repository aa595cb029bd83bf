import type {
  BuildResult,
  KeptFiles,
  NotedTask,
  PodBuildOrder,
  ProofContainer,
  ServiceDefinition,
  StepRun,
  StopLimit,
  TaskCode,
  TaskInput,
  TaskOrder,
  TaskQuery,
  TaskReceipt,
  TaskRef,
  TaskReport,
  TaskRoom,
} from '@waiter/services'
import { schedulerError } from './errors.ts'

/**
 * Runs commands to their end. A task runs at most once, and does not depend on the process that has started it.
 *
 * No call carries a fence. A leader stores the task's reference before it starts the task, and that write is fenced.
 * A later leader finds the reference, and may read the task, start it again without harm, or stop it.
 *
 * A call to a place that does not answer throws the retryable `WTR_HOST_UNREACHABLE`, and one to a host that has left the
 * cluster throws `WTR_NO_SUCH_HOST`.
 */
export interface TaskRunner {
  /**
   * Chooses a place that can run a task of this service. The service need not exist.
   *
   * @param avoided places that must not be chosen. If there are any, no full place is chosen either.
   * @throws WaiterError `WTR_NO_TASKS` if the service's platform has no tasks
   */
  place(definition: ServiceDefinition, avoided?: readonly string[]): Promise<string>
  /** Returns undefined if the place knows no more than the store. */
  readStepHistory?(definition: ServiceDefinition, place: string): Promise<StepHistory | undefined>
  /** Returns null if the caller of an object's command has created its proof pod, and otherwise what that pod needs. */
  findMissingProof?(task: TaskRef, definition: ServiceDefinition): Promise<ProofContainer | null>
  /** Begins a task, unless the place knows its id. It does not wait for the command, and `read` reports a failure. */
  start(task: TaskRef, order: TaskOrder): Promise<void>
  read(task: TaskRef, query: TaskQuery): Promise<TaskReport>
  /** Passes input, a signal or the size of the terminal on. A task that does not run ignores them. */
  send(task: TaskRef, input: TaskInput): Promise<TaskReceipt>
  /**
   * Begins to end a task with SIGTERM, and with SIGKILL after the service's grace period. A task that has not begun
   * ends as `not-started`, even if its id is unknown, so a late `start` has no effect.
   *
   * @param why completes the sentence "The task was stopped, because"
   */
  stop(task: TaskRef, why: string, limit?: StopLimit): Promise<void>
  /** Stores the directory of an ended task's code as a release, if it has changed since it was unpacked or built. */
  keepFiles(task: TaskRef, code: TaskCode): Promise<KeptFiles>
  /**
   * Asks each host and platform what it runs, now and whenever it connects. It is asked again if `adopt` rejects.
   *
   * @returns a promise that resolves when the reachable hosts have had their time to answer
   */
  survey?(adopt: (task: NotedTask) => Promise<void>): Promise<void>
}

/** The earlier release steps of a service's token, as its platform records them outside the store. */
export interface StepHistory {
  readonly finishedRuns: readonly StepRun[]
  /** True if the next step gets an empty data directory, of which the store has no record. */
  readonly isDataMissing: boolean
}

/** The tasks of Waiter's own hosts, among which the fleet chooses. */
export interface HostTasks extends Omit<TaskRunner, 'place' | 'readStepHistory' | 'findMissingProof' | 'survey'> {
  /** @throws WaiterError if the host `place` cannot run a task of this service */
  check(place: string, definition: ServiceDefinition): Promise<TaskRoom>
  /** Lists the tasks with a note that are not over. */
  list(place: string): Promise<readonly NotedTask[]>
}

/** A build that clients follow. */
export interface FollowedBuild {
  readonly signal: AbortSignal
  readonly progress: { start(place: string): void; print(text: string): void }
}

/** The builds of a platform other than Waiter's own hosts. */
export interface PlatformBuilds {
  /** @throws WaiterError if the build fails, or the reason of the signal */
  run(order: PodBuildOrder, build: FollowedBuild): Promise<BuildResult>
}

/** Creates the refusal of a platform that has no tasks. */
export function noTasks(platform: string): Error {
  return schedulerError(
    'WTR_NO_TASKS',
    `The platform ${platform} cannot run tasks. Only Waiter's own hosts and Kubernetes can.`,
  )
}
