/** Runs services as processes of this machine, and adopts them after a restart. Start with `process-scheduler.ts`. */

export { watchEarlierRelays } from '../links/relay-notes.ts'
export { findAccount } from './accounts.ts'
export { provideAccount } from './created-accounts.ts'
export { DotlessFolder } from './dotless/dotless-folder.ts'
export type { InstanceObserver } from './instance-observer.ts'
export { readMachineSize } from './machine-size.ts'
export { PeerAddresses } from './peer-addresses.ts'
export { findFilterObstacle, type PortFilterSettings } from './port-filter.ts'
export type { InstanceNetwork, OpenContainers } from './process-options.ts'
export { createProcessScheduler, type ProcessScheduler } from './process-scheduler.ts'
export { createRunAsUser } from './run-as-user.ts'
export type { StartStep } from './start-steps.ts'
