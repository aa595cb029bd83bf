/** `@waiter/drivers/machine`: facts about this machine, for processes that need no scheduler. */
export { requireMachine } from './process/machine-needs.ts'
export { readMachineSize } from './process/machine-size.ts'
export { isStartedByNohup } from './process/starter.ts'
export { findOpenFilesLimit } from './process/starter-limits.ts'
