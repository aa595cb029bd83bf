export { openConnection as openKubernetesConnection } from './connection.ts'
export { openKubernetesScheduler } from './open-kubernetes.ts'
