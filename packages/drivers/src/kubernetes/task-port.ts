import type { PlatformBuilds, TaskRunner } from '@waiter/schedulers'
import type { ApiClient } from './api/api-client.ts'
import type { LeaderContext } from './context.ts'
import type { TaskPods } from './state/task-pods.ts'
import type { Times } from './times.ts'
import type { ReplicaSetsOptions } from './write/replica-sets.ts'

/** Reads the stored tasks, before the driver starts anything. The server fills this port with `loadPodTasks`. */
export type LoadTasks = (context: TaskContext) => Promise<OpenTasks>

export type OpenTasks = (parts: PodParts) => { readonly tasks: TaskRunner; readonly builds: PlatformBuilds }

export interface TaskContext extends LeaderContext {
  readonly platform: string
}

/** The parts of the driver with which a task gets a pod like those of its service. */
export interface PodParts
  extends Pick<ReplicaSetsOptions, 'specOptions' | 'readSecrets' | 'findStepFiles' | 'pins' | 'claims'> {
  readonly api: ApiClient
  readonly times: Times
  readonly taskPods: TaskPods
  /** Throws if this leader is deposed. */
  confirmTerm(): Promise<void>
}
