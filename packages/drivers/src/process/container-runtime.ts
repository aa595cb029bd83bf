import type { InstanceId } from '@waiter/base'
import type { EngineStatus, InstanceRecord } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import type { StartAdditions } from './start-steps.ts'
import type { StoredContainer } from './state-files.ts'
import type { Workload } from './workload.ts'

/** An instance that is about to start as a container. */
export interface ContainerStart {
  readonly definition: ServiceDefinition
  readonly additions: StartAdditions
}

/** An instance, and the directory on the host that gets its output. */
export interface ContainerPlace {
  readonly instanceId: InstanceId
  readonly sandbox: string
}

/** An address that is reserved for a container. The caller must call either `create` or `cancel`. */
export interface ContainerReservation {
  /** The address and ports to which routers connect. */
  readonly host: string
  readonly ports: readonly number[]
  /** Returns the workload. The engine hears of it only when it is watched. */
  create(place: ContainerPlace): Workload
  cancel(): void
}

/** The part of a host's scheduler that runs services with an `image`. `containers/run` implements it. */
export interface ContainerRuntime {
  readonly status: EngineStatus
  /** Takes over a container of an earlier Waiter. The engine need not be reachable for that. */
  adopt(container: StoredContainer, record: InstanceRecord, definition: ServiceDefinition, sandbox: string): Workload
  /** Keeps the address of an ended container unused for the usual time. */
  rest(container: StoredContainer, record: InstanceRecord, endedAtMs: number): void
  /** Begins to follow the engine, and removes the containers that were not adopted. */
  open(): void
  /** @throws WaiterError during an outage, or if no port is free */
  reserve(start: ContainerStart): Promise<ContainerReservation>
  /** Makes stops give up if the engine does not answer, because Waiter is about to exit. */
  beginShutdown(): void
  /** Stops following the engine. Containers keep running. */
  close(): Promise<void>
}
