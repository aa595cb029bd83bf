export { openConnection as openKubernetesConnection } from './api/connection.ts'
export { openKubernetesScheduler } from './open-kubernetes.ts'
