/** `@waiter/testkit/kubernetes`: a test double of a cluster, and a client for its API. */
export { type ApiAnswer, type CallOptions, KubernetesClient, type WatchEvent } from './api-client.ts'
export {
  type FakeCluster,
  type FakeClusterOptions,
  type FakeNode,
  startFakeCluster,
} from './start-fake-cluster.ts'
