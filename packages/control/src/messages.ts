/** The streamed messages with their codecs, for code that replaces the network, such as the cluster simulation. */
export type { WatchLeaderResponse } from './generated/waiter/v1/cluster.ts'
export { AttachRequest, AttachResponse } from './generated/waiter/v1/coordinator.ts'
export { BorrowRequest, BorrowResponse } from './generated/waiter/v1/router.ts'
