/**
 * The request path: finds the service that a request names, reserves a slot, and forwards the request.
 *
 * - `pipeline/`: dispatches each request to the API or to a service. Start reading here.
 * - `cluster/`: draining, and the interface to the control nodes. `callers/`: which services have sent requests.
 *   `schedules/`: makes scheduled calls (`@waiter/router/schedules`). `assets/`: finds the files that open pages need.
 * - `gates/`: the admission checks. `request/`: forwards a request on a slot.
 * - `async/`: asynchronous requests. `versions/`: finds the service and version. `gossip/`: reports of other routers.
 * - `services/`: the state of each service. `routes/`: sorts its requests by route and client, and measures the routes.
 * - `agent/`: reports load to the leader and applies its assignments. `peers/`: lends slots to other routers.
 * - `errors/`: Waiter's own responses.
 * - `access-log/`, `client/` (the context of a request), `metrics/`, `questions/` (to other routers), `tokens/`.
 * - `http/`: small helpers.
 *
 * Folders import only folders further down in this list. A router gets all its state from the leader and the store.
 * Without a leader it keeps using its last assignment.
 */
export { AccessLog, type LogFileStats } from './access-log/access-log.ts'
export { LoggedExchange } from './access-log/logged-exchange.ts'
export { RouterAgent } from './agent/router-agent.ts'
export { OldAssets } from './assets/old-assets.ts'
export type { ReadRelease } from './assets/stored-assets.ts'
export { fieldsOfLines } from './async/ask-status.ts'
export { AsyncCall, type CallAnswer } from './async/async-call.ts'
export { AsyncFollowUp } from './async/async-follow-up.ts'
export { AsyncRequests } from './async/async-requests.ts'
export type { AsyncAbout, AsyncTicket } from './async/async-tickets.ts'
export { createAsyncRequests } from './async/create-async-requests.ts'
export { InstanceAddresses, type InstancePlace } from './async/instance-addresses.ts'
export { findCallers } from './callers/find-callers.ts'
export { listCalls } from './callers/list-calls.ts'
export { identityHeaders } from './client/debug-headers.ts'
export { debugHeadersOf, nextRequestId, type RequestContext } from './client/request-context.ts'
export type { ClusterLink } from './cluster/cluster-link.ts'
export { Drain } from './cluster/drain.ts'
export { chooseFormat, toRequestError } from './errors/error-response.ts'
export { deploymentMessage, type Messages } from './errors/messages.ts'
export { ALL_METHODS, OwnAnswers, VARY } from './errors/own-answers.ts'
export { supportLinksFor } from './errors/support-info.ts'
export { startFacts, visibleDetails } from './errors/visible-details.ts'
export { AccountGate, type ManagingAccounts } from './gates/account-gate.ts'
export { AdmissionGates } from './gates/admission.ts'
export { CONSENT_CHARS_MAX, CONSENT_COOKIE, CONSENT_PATH, Consents } from './gates/consents.ts'
export { CorsGate, type CorsSettings, isCorsByToken } from './gates/cors-gate.ts'
export { FOREIGN_ORIGIN, ForeignPages } from './gates/foreign-pages.ts'
export { HttpsGate } from './gates/https-gate.ts'
export { InternalGate } from './gates/internal-gate.ts'
export { INTERSTITIAL_PATH, Interstitials } from './gates/interstitials.ts'
export { LinkGate } from './gates/link-gate.ts'
export { renderGossip } from './gossip/render-gossip.ts'
export { RouterGossip, type RouterGossipSettings } from './gossip/router-gossip.ts'
export { askPageAt, type Page } from './http/ask-page.ts'
export { contentTypeOf, viaOf } from './http/headers.ts'
export { createLinkGreeting } from './links/link-greetings.ts'
export { LogHistogram } from './metrics/log-histogram.ts'
export { Meter } from './metrics/meter.ts'
export { headOf, type MetricName } from './metrics/metrics.ts'
export { RouterMetrics } from './metrics/router-metrics.ts'
export { ClusterContact, chooseWitnesses, pingRouter } from './peers/cluster-contact.ts'
export { createMeasureHandler, type Measures, Siblings } from './peers/sibling-measures.ts'
export { SlotExchange } from './peers/slot-exchange.ts'
export { type ApiServer, Pipeline } from './pipeline/pipeline.ts'
export { ServiceFinder } from './pipeline/service-finder.ts'
export { createApiUrlBuilder, createWaiterHostTest, withServiceAddresses } from './pipeline/waiter-hosts.ts'
export { askRouters, type GoalState, type Questions, type UsageRow } from './questions/questions.ts'
export { instanceHeaders, outcomeHeaders } from './request/backend-debug-headers.ts'
export { BackendFields, WITHOUT_CLIENT } from './request/backend-fields.ts'
export { ClientAddresses } from './request/client-address.ts'
export { createPeerTest, FORWARDED_FIELDS, ForwardedFields } from './request/forwarded-fields.ts'
export { SESSION_COOKIE_CHARS_MAX, SessionCookies } from './request/session-cookies.ts'
export type { SpanEnd, Tracer } from './request/tracer.ts'
export type { RouterOptions } from './router-options.ts'
export { FrontEnds, HOP_SECRET_CHARS_MAX } from './routes/front-ends.ts'
export type { ServiceFigures } from './services/dormant-services.ts'
export { KnownDescriptions } from './services/known-descriptions.ts'
export { ReferenceRecorder } from './services/reference-recorder.ts'
export {
  queueFullError,
  queueTimeoutError,
  requestErrorOf,
  responseTimeoutError,
  serviceFailureError,
  suspendedError,
} from './services/request-errors.ts'
export { ServiceRuntime } from './services/service-runtime.ts'
export { ServiceTable } from './services/service-table.ts'
export { SlotWaiter } from './services/slot-waiter.ts'
export { stopServing } from './stop-serving.ts'
export type { KnownToken } from './tokens/known-token.ts'
export { logNameCollisions } from './tokens/log-name-collisions.ts'
export { TokenReplica } from './tokens/token-replica.ts'
export { TokenWatchers } from './tokens/token-watchers.ts'
export { DescriptorCache } from './versions/descriptor-cache.ts'
export { UseRecorder } from './versions/use-recorder.ts'
export { VersionChooser } from './versions/version-chooser.ts'
