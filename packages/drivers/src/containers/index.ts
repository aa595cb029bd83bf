/** Runs services with an `image` on a host's Docker or Podman. `api/` calls the engine, and `run/` has the instances. */

export { type HostEngine, openHostEngine } from './host-engine.ts'
export { HostImages } from './images/host-images.ts'
export { pullFailed } from './images/pull-errors.ts'
export { imageUseOf } from './images/service-images.ts'
export type { TokenImages } from './images/token-images.ts'
export { prepareContainers } from './run/container-host.ts'
