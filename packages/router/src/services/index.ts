/** Exports a router's per-service state without the HTTP code. The cluster simulation builds its routers from it. */
export { ReferenceRecorder } from './reference-recorder.ts'
export type { ServiceRuntime } from './service-runtime.ts'
export { ServiceTable } from './service-table.ts'
