/** The leader merges the routers' reports, decides how many instances run, and assigns their slots. See ../README.md. */
export { createCoordinatorHandlers } from './leader/coordinator-handlers.ts'
export { Leader } from './leader/leader.ts'
export type { SuccessionSettings } from './services/succession.ts'
export type { LeaderSettings } from './state/leader-settings.ts'
