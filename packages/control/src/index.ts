/**
 * The control plane: the leader, the router's line to it, and the calls between nodes.
 *
 * - `leader/`: takes the reports of routers and scheduler, and decides. Start with `leader.ts`.
 * - `status/`: tells routers what runs, and why.
 * - `routers/`: which routers there are, and which services each of them follows.
 * - `versions/`: which version of a token serves.
 * - `scheduler/`: calls to the scheduler about single instances.
 * - `state/`: `LeaderState`, which these parts share: services, attached routers, and what is to be reviewed.
 * - `services/`: what is known of one service: its instances, load and problems.
 * - `agent/`: a router's side: reports load, applies assignments, acknowledges.
 * - `journal/`: the events and cold starts of one service.
 * - `hosts/`: the scheduler of a host, offered to the leader and driven by it.
 * - `peers/`: routers lend each other slots, and find out whether they are cut off.
 * - `rpc/`: gRPC with proofs of membership; the store offered to other nodes and used from them.
 *
 * Folders import only folders further down in this list.
 *
 * Not here: what to decide (`@waiter/scaling`, `@waiter/slots`) and how instances run (`@waiter/schedulers`).
 */

export { detailsOfView } from './agent/describe-service.ts'
export type {
  AgentHost,
  AnswerQuestion,
  AssignmentChange,
  ClusterView,
  ExternalMetricsRow,
  InstanceLease,
  InstanceSignal,
  InstancesChange,
  LeaderLink,
  MergedOutput,
  ReferenceRow,
  RouterAnswers,
  ServiceBeliefRow,
  ServiceLeases,
  ServiceLoadRow,
  ServiceProblem,
  ServiceSummary,
  ServiceUseRow,
  ServiceView,
  SourceToken,
  SuccessionRequest,
  SuccessionState,
} from './agent/leader-link.ts'
export { RouterAgent, type RouterAgentOptions } from './agent/router-agent.ts'
export { type LeaderClock, type MonotonicClock, systemClock } from './clock.ts'
export {
  type AnnounceRequest,
  type AnnounceResponse,
  type Caller,
  type ClusterMember,
  ClusterServiceService,
  type HostState,
  type JoiningNode,
  type JoinRequest,
  type JoinResponse,
  type LeaveRequest,
  type MemberAddress,
  type RouterState,
} from './generated/waiter/v1/cluster.ts'
export { HostSchedulerServiceService } from './generated/waiter/v1/host_scheduler.ts'
export { KeyValueServiceService } from './generated/waiter/v1/key_value.ts'
export { type MetricFamily, RouterServiceService } from './generated/waiter/v1/router.ts'
export {
  createHostSchedulerHandlers,
  type HostSeat,
  type KeptHost,
  notHostKeeper,
} from './hosts/host-scheduler-service.ts'
export { RemoteHost, type RemoteHostOptions } from './hosts/remote-host.ts'
export { createCoordinatorHandlers } from './leader/coordinator-handlers.ts'
export { Leader } from './leader/leader.ts'
export { ClusterContact, chooseWitnesses, pingRouter } from './peers/cluster-contact.ts'
export { createMeasureHandler, type Measures, type SiblingMeasures, Siblings } from './peers/sibling-measures.ts'
export { type ExchangeCounts, SlotExchange, type SlotExchangeOptions } from './peers/slot-exchange.ts'
export type { PeerChange } from './agent/peer-change.ts'
export type { LeaderQuestions } from './agent/leader-questions.ts'
export type { RouterIntroduction } from './routers/router-registry.ts'
export { formatAddress, type HostAndPort, parseAddress } from './rpc/address.ts'
export { notLeader } from './rpc/call-unary.ts'
export { createRpcClients, type RpcClients } from './rpc/clients.ts'
export { type ClusterCalls, createClusterCalls } from './rpc/cluster-client.ts'
export {
  type ClusterNode,
  type ControlReport,
  createClusterHandlers,
  type LeaderNews,
  type MembersView,
} from './rpc/cluster-service.ts'
export { confirmTerm } from './rpc/confirm-term.ts'
export { ControlDirectory, type KnownLeader } from './rpc/control-directory.ts'
export { type ControlLocator, onlyControl } from './rpc/control-locator.ts'
export { CoordinatorServiceService } from './rpc/coordinator-service.ts'
export { createKeyValueHandlers } from './rpc/key-value-service.ts'
export { createNodeAuth, type NodeAuth, type NodeAuthOptions, type NodeTls } from './rpc/node-auth.ts'
export { createRemoteStore } from './rpc/remote-store.ts'
export { type RpcServer, type RpcService, startRpcServer } from './rpc/rpc-server.ts'
export type { SuccessionSettings } from './services/succession.ts'
export type { LeaderOptions } from './state/leader-options.ts'
export type { LeaderSettings } from './state/leader-settings.ts'
