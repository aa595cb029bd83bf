/** The parts of the container driver with which `hosting` builds images, runs tasks and copies files. */
export { type EngineCall, EngineClient } from './api/engine-client.ts'
export { EngineError, hasStatus, unlessGone } from './api/engine-error.ts'
export type { HostEngine } from './host-engine.ts'
export { guardEngineDisk, type StorageInfo } from './images/engine-disk.ts'
export { HostImages } from './images/host-images.ts'
export { type ContainerState, hasExceededMemory, isLive } from './run/container-exit.ts'
export { findDirectories } from './run/container-host.ts'
export {
  type ContainerRelay,
  type ContainerRelayPlan,
  openContainerRelay,
  planContainerRelay,
  withLinks,
} from './run/container-relay.ts'
export { createTaskSpec } from './run/container-spec.ts'
export { type ContainerFileHooks, type NamedContainer, removeContainer } from './run/container-workload.ts'
export { type EngineFacts, readEngineFacts } from './run/engine-facts.ts'
export { KernelKills } from './run/kernel-facts.ts'
export { splitPieces } from './run/log-frames.ts'
