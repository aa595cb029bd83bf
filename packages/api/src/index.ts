/**
 * The REST API of a router. `create-api.ts` lists the endpoints, and each group of endpoints has a folder.
 *
 * - `contract/` and `schemas/`: how an endpoint declares its input and output, and the OpenAPI document.
 * - `secrets/`: sets, removes and lists the secrets of tokens.
 * - `status/`: what runs and why. It is loaded at first use.
 * - `deployments/`: the order and progress of deployments, rollbacks and restarts.
 * - `operations/`: snapshots, and the answers to other routers.
 * - `reports/`: renders metrics.
 * - `writers/`: writes tokens, overrides and suspensions to the store.
 */
export type { ApiParts } from './api-context.ts'
export type { ApiOptions } from './api-options.ts'
export { createApi } from './create-api.ts'
export { createAnswers } from './operations/answers.ts'
export { measureForPrometheus } from './reports/render-prometheus.ts'
export { OverrideService } from './writers/override-service.ts'
export { SuspensionService } from './writers/suspension-service.ts'
export { TokenService } from './writers/token-service.ts'
