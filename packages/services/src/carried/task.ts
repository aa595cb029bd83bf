import type { ServiceDefinition } from '../model/description.ts'

/** Names a task. An id is used once: a place that knows it does not run the task again. */
export interface TaskRef {
  readonly id: string
  /** Where the task runs. This is the id of a host, or a result of `placeOnPlatform`. */
  readonly place: string
}

/** A command that runs to its end, with the code or image, user, variables, limits and data of a service. */
export interface TaskOrder {
  readonly definition: ServiceDefinition
  /** A shell command, which takes the place of `cmd`. */
  readonly command: string
  /** Repeats `isExclusive` of the request for the host. Release steps omit it. */
  readonly isExclusive?: boolean
  readonly timeMsMax: number
  /** Without a client, the task has no input, and only the end of a long output is kept. */
  readonly client?: TaskClient
  /** What a leader without records needs to take the task over. The host stores it, so it must contain no secret. */
  readonly note?: string
  /** The token of a release step or an exclusive command. The host starts neither its single instance nor another such task. */
  readonly heldToken?: string | undefined
}

/** A task that a host prepares or runs, with the `note` of its order. */
export interface NotedTask {
  readonly id: string
  readonly note: string
}

/** The answer of a host that can run a task. */
export type TaskRoom = { readonly isFull: boolean }

/** An image and resources with which a namespace admits the pod by which a caller proves the right to create pods. */
export interface ProofContainer {
  readonly image?: string | undefined
  readonly resources?: object | undefined
}

/** Asks the leader to start a task of a token. */
export interface TaskRequest {
  readonly task: TaskRef
  readonly order: TaskOrder
  readonly token: string
  /** Whether the token's instances must end first, and stay away until the task is over. */
  readonly isExclusive: boolean
}

/** What the leader's record of a task tells other processes. */
export interface StoredTask {
  readonly place: string
  readonly token: string
  readonly user: string
  /** The user who has asked for the task. A release step has none. */
  readonly client?: string | undefined
  /** When it was admitted, by the wall clock. */
  readonly sinceMs: number
}

/** A task or a build, as `GET /tasks` lists it. */
export interface RunningTask extends Omit<StoredTask, 'place'> {
  readonly id: string
  readonly kind: 'build' | 'command' | 'release-step'
  /** A build is `waiting` while its owner has no room on the host. */
  readonly state: 'waiting' | 'running'
  readonly host: string
}

/** The user who follows a task. The task waits until its output is read, and is stopped when the client has gone. */
interface TaskClient {
  readonly user: string
  /** The task runs as if it had no client, and this user may read the end of its output later. */
  readonly isDetached?: boolean
  readonly terminal?: TerminalSize & { readonly type: string }
}

/** Whether a client gives the task its input, and takes its output. */
export function isFollowed({ client }: Pick<TaskOrder, 'client'>): boolean {
  return client !== undefined && client.isDetached !== true
}

export interface TerminalSize {
  readonly rows: number
  readonly columns: number
}

/**
 * - `exited`: the command has ended by itself, or by a signal.
 * - `not-started`: the command has not begun, and never will.
 * - The others say why Waiter has ended it.
 */
type TaskEndCause = 'exited' | 'not-started' | 'time-limit' | 'memory-limit' | 'stopped'

export interface TaskEnd {
  readonly kind: 'ended'
  readonly cause: TaskEndCause
  /** As a shell reports it: 128 plus the number of a signal. It is 0 only if the cause is `exited`. */
  readonly exitCode: number
  /** The signal that has ended the command, if its driver can tell that from an exit code. */
  readonly signal?: string
  /** A sentence for the user. */
  readonly message: string
}

export type TaskState =
  /** The place has no record of the id. Unless it has lost its disk, or a week has passed, the command has not begun. */
  | { readonly kind: 'unknown' }
  /**
   * The place is fetching the code or the image, or waits for room if it `isFull`. If Waiter restarts there, the task is
   * `unknown` again. `pod` names the pod in which the client can now approve the command of an object.
   */
  | { readonly kind: 'preparing'; readonly why?: string | undefined; readonly isFull?: true; readonly pod?: string }
  | { readonly kind: 'running' }
  | TaskEnd
  /** The command may have begun, and no longer runs. Nobody has seen its end, as after a power loss. */
  | { readonly kind: 'lost' }

/** Spares a command that has begun meanwhile. Only a place that has reported `isFull` is sure to know this limit. */
export interface StopLimit {
  readonly unlessBegun: true
}

export interface TaskOutput {
  readonly stream: 'stdout' | 'stderr'
  readonly base64: string
}

export interface TaskQuery {
  /** The number of output bytes that the reader has. */
  readonly from: number
  /** How long to wait for output or for the end. At most `TASK_WAIT_MS_MAX`. */
  readonly waitMs: number
  /** If set, a task of another client, or of none, is refused. */
  readonly user?: string
}

/** The state of a task and a piece of its output. The state is `ended` only together with the last piece. */
export interface TaskReport {
  readonly state: TaskState
  readonly output: readonly TaskOutput[]
  /** The `from` of the next query. */
  readonly next: number
  /** The number of bytes before `output` that were asked for, but are no longer kept. */
  readonly skipped: number
}

export const TASK_SIGNALS = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGUSR1', 'SIGUSR2', 'SIGKILL'] as const

/** What a client sends to a task. An empty message says that the client is still there. */
export interface TaskInput {
  /** Input that begins at the byte `at`. Bytes that the task has already are ignored, so the message can be repeated. */
  readonly stdin?: { readonly at: number; readonly base64: string; readonly isLast: boolean } | undefined
  readonly signal?: (typeof TASK_SIGNALS)[number] | undefined
  readonly size?: TerminalSize | undefined
  /** As in `TaskQuery`. */
  readonly user?: string
}

export interface TaskReceipt {
  /** The number of input bytes that the task has taken so far. The client sends the others again. */
  readonly taken: number
}

/** Names the directory in which a task has run as a process, and the owner of what it has written there. */
export interface TaskCode {
  readonly token: string
  readonly owner: string
  readonly user: string
  readonly release: string
}

export type KeptFiles =
  /** The caller must ask again. */
  { readonly kind: 'packing' } | { readonly kind: 'unchanged' } | { readonly kind: 'kept'; readonly release: string }

const ON_PLATFORM = 'platform:'

/** Returns the place of the tasks that another platform runs. The leader answers for them. */
export function placeOnPlatform(platform: string): string {
  return ON_PLATFORM + platform
}

/** Returns undefined for one of Waiter's own hosts. */
export function platformOfPlace(place: string): string | undefined {
  return place.startsWith(ON_PLATFORM) ? place.slice(ON_PLATFORM.length) : undefined
}
