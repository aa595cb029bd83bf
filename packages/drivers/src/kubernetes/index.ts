export { openConnection as openKubernetesConnection } from './api/connection.ts'
export type { ObjectTokens } from './objects/object-tokens.ts'
export { openKubernetesScheduler } from './open-kubernetes.ts'
export type { AccessSource } from './spec/current-policy.ts'
