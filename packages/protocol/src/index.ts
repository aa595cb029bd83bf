/**
 * The messages and calls between the processes of a cluster. Nodes of different releases use them with each other, so
 * every change must stay compatible.
 *
 * - `link/`: the messages between a router and the leader, and their wire format. Start with `leader-link.ts`.
 * - `journal/`: the events and cold starts of one service.
 * - `rpc/`: authenticated gRPC, and the store as a remote service.
 * - `releases/`: the calls that carry archives (`@waiter/protocol/releases`).
 * - `generated/`: the messages of `proto/`.
 */

export { type ReadClock, watchClocks } from './clocks/clock-watch.ts'
export { describeClocks, findBetterLeaders } from './clocks/judge-clocks.ts'
export {
  AnnounceRequest,
  AnnounceResponse,
  Caller,
  ClusterMember,
  ClusterServiceService,
  HostState,
  JoiningNode,
  JoinRequest,
  JoinResponse,
  LeaveRequest,
  MemberAddress,
  RouterState,
} from './generated/waiter/v1/cluster.ts'
export { HostSchedulerServiceService } from './generated/waiter/v1/host_scheduler.ts'
export { MetricFamily, RouterServiceService } from './generated/waiter/v1/router.ts'
export { COLD_STARTS_MAX } from './journal/cold-starts.ts'
export { EVENTS_MAX } from './journal/event-log.ts'
export { asSentence, ServiceJournal } from './journal/service-journal.ts'
export {
  describeInstances,
  describeStatus,
  faultOfProblem,
  type LeaderFacts,
  stateOf,
} from './link/describe-service.ts'
export type {
  ClusterView,
  ExternalMetricsRow,
  InstanceSignal,
  InstancesChange,
  LeaderApi,
  LeaderLink,
  MergedOutput,
  RecordedDemand,
  RouterAnswers,
  ServiceView,
} from './link/leader-api.ts'
export type {
  AgentHost,
  AnswerQuestion,
  AssignmentChange,
  InstanceLease,
  InstanceLoadRow,
  LeaderStream,
  OutcomeRow,
  ReferenceRow,
  Routing,
  ServiceLeases,
  ServiceLoadRow,
  ServiceProblem,
  ServiceSlotsRow,
  ServiceSummary,
  ServiceUseRow,
  SessionInstance,
  SourceToken,
  SuccessionRequest,
  SuccessionState,
  WorkRow,
} from './link/leader-link.ts'
export type { CallSuspect, LeaderQuestions } from './link/leader-questions.ts'
export type { PeerChange } from './link/peer-change.ts'
export {
  addRouteNews,
  createRouteNews,
  LIMITED_ROUTES_MAX,
  OTHER_ROUTE,
  type RouteNews,
  type RouteOrders,
  type RouteRow,
} from './link/route-rows.ts'
export {
  fromInstancesChange,
  fromLoadRow,
  fromNeed,
  fromReference,
  fromServiceLeases,
  fromServiceView,
  fromSlotsRow,
  fromSuccession,
  parseDefinition,
  parseSourceTokens,
  toAssignmentChange,
  toInstancesChange,
  toReference,
  toServiceView,
  toSuccession,
  toUse,
} from './link/wire.ts'
export { formatAddress, type HostAndPort, parseAddress } from './rpc/address.ts'
export { type BuildCall, callBuild, openRunningBuilds, type RunningBuilds, serveBuilds } from './rpc/build-calls.ts'
export {
  type ClientCall,
  callMethod,
  callUnary,
  fromServiceError,
  notLeader,
  type RequestOf,
  type ResponseOf,
  toServiceError,
} from './rpc/call-unary.ts'
export { channelOptions } from './rpc/channel-options.ts'
export { ClientPool } from './rpc/client-pool.ts'
export { createRpcClients, type RpcClients } from './rpc/clients.ts'
export { createClockReader } from './rpc/clock-reader.ts'
export { type ClusterCalls, createClusterCalls } from './rpc/cluster-client.ts'
export {
  type ClusterNode,
  type ControlReport,
  createClusterHandlers,
  type LeaderNews,
  type MembersView,
} from './rpc/cluster-service.ts'
export { confirmTerm } from './rpc/confirm-term.ts'
export { ControlDirectory } from './rpc/control-directory.ts'
export { type ControlLocator, leaderChange, onlyControl } from './rpc/control-locator.ts'
export type { FailureReason, InstanceCounts, StandbyCounts, StartReason } from './rpc/control-measures.ts'
export { CoordinatorServiceService } from './rpc/coordinator-service.ts'
export { DiskClients, serveDisk } from './rpc/disk-calls.ts'
export {
  HistoryClients,
  type HistoryFolder,
  type HistoryHosts,
  type HistoryPeer,
  serveHistory,
} from './rpc/history-service.ts'
export { KeyValueServiceService } from './rpc/key-value-definition.ts'
export { createKeyValueHandlers } from './rpc/key-value-service.ts'
export { createNodeAuth, isWrongSecret, type NodeAuth } from './rpc/node-auth.ts'
export { outdatedNode, refuseOutdatedCluster } from './rpc/outdated-nodes.ts'
export { fillPiece, PIECE_SIZE } from './rpc/pieces.ts'
export { askSeeds, type ListWitnesses } from './rpc/plain-nodes.ts'
export { createRemoteStore } from './rpc/remote-store.ts'
export { type RpcServer, type RpcService, startRpcServer } from './rpc/rpc-server.ts'
export { serveStream } from './rpc/serve-stream.ts'
export { serveTasks, TaskClients } from './rpc/task-calls.ts'
export type { NodeTls } from './rpc/transport.ts'
export { TurnLimit } from './rpc/turn-limit.ts'
export { createUnaryAnswer } from './rpc/unary-answer.ts'
