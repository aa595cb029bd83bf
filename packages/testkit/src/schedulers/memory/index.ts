/** Schedulers without processes, for tests and benchmarks. Production does not import this (`npm run layers`). */
export { createCheckedProgram, type Script } from './checked-program.ts'
export { createInstanceRecord } from './instance-record.ts'
export { MemoryMachine, type MemoryMachineOptions, type MemoryProgram, type MemoryService } from './memory-machine.ts'
export { type MemoryOrder, MemoryScheduler } from './memory-scheduler.ts'
export { MemoryTasks } from './memory-tasks.ts'
