/** Runs services with an `image` on a host's Docker or Podman. `api/` calls the engine, and `run/` has the instances. */
export { type HostEngine, openHostEngine } from './host-engine.ts'
