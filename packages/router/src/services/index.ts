/** A router's state of services, without HTTP. The cluster simulation builds its routers from it. */
export { ReferenceRecorder } from './reference-recorder.ts'
export type { ServiceRuntime } from './service-runtime.ts'
export { ServiceTable } from './service-table.ts'
