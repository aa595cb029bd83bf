import type { ServiceDefinition } from '@waiter/services'
import type { Instance } from './instance.ts'

export type ObservedInstance = Pick<Instance, 'record' | 'setup' | 'workload'>

/** A part of the host that outlives its schedulers, and wants to know their instances. */
export interface InstanceObserver {
  /** Called when an instance is launched or adopted. */
  follow(instance: ObservedInstance): void
  /** Called when the scheduler stops, and leaves the instance running. */
  forget(instance: ObservedInstance): void
  /** Called when nothing of the instance runs any more. Never rejects. @returns a line for the instance's log */
  finish(instance: ObservedInstance): Promise<string | undefined>
  /** Returns true unless the service has no token, or its token now says that nothing needs keeping. */
  wantsFiles?(definition: ServiceDefinition): boolean
}
