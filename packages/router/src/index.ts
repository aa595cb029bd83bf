/**
 * A router: finds the service that a request names, gets it a slot, has it forwarded, and answers Waiter's own API.
 *
 * `router.ts` builds the parts and connects them. The folders follow from the top down; each imports only lower ones.
 *
 * - `api/`: the REST API, with a folder for each group of endpoints.
 * - `pipeline/`: takes each request to the API or to a service. Start reading here.
 * - `status/`: what runs and why; rollbacks and restarts. It is loaded at first use.
 * - `cluster/`: draining, snapshots, and the answers to other routers.
 * - `gates/`: the checks that a request must pass. `request/`: its way through a slot. `reports/`: renders metrics.
 * - `async/`: asynchronous requests. `versions/`: finds the service and version. `gossip/`: news of other routers.
 * - `services/`: the state of each service. `auth/`: authentication.
 * - `errors/`: Waiter's own responses.
 * - `access-log/`, `client/` (who sent a request), `metrics/` (counters), `questions/` (to other routers), `tokens/`.
 * - `http/` and `util/`: small helpers.
 *
 * A router gets all its state from the leader and the store. Without a leader it keeps using its last assignment.
 */
export { AccessLog } from './access-log/access-log.ts'
export { LogFile } from './access-log/log-file.ts'
export type { IdentityProviderSettings } from './auth/identity-provider.ts'
export type { AuthenticationSettings, AuthenticatorSpec } from './auth/create-authentication.ts'
export type { GossipMember, MemberChange } from './gossip/gossip-member.ts'
export type { RouterGossip, RouterGossipSettings } from './gossip/router-gossip.ts'
export type { CorsSettings } from './gates/cors-gate.ts'
export { type Router, startRouter } from './router.ts'
export type { RouterOptions } from './router-options.ts'
export type { Tracer } from './request/tracer.ts'
