import { z } from 'zod'
import type { EndpointSpec, Endpoints } from '../contract/endpoint.ts'
import { buildOpenApi } from '../contract/openapi.ts'

/** Registers `/openapi.json`, the OpenAPI 3.1 document. Call this last, so that the document covers all endpoints. */
export function addOpenApiRoutes(endpoints: Endpoints, specs: readonly EndpointSpec[], version: string): void {
  let text: string | undefined
  endpoints.add(
    {
      method: 'get',
      path: '/openapi.json',
      summary: 'This API as an OpenAPI 3.1 document',
      access: 'public',
      answers: { 200: { description: 'The document.', json: z.looseObject({ openapi: z.string() }) } },
    },
    ({ call }) => {
      text ??= JSON.stringify(buildOpenApi(specs, version))
      return call.body(text, 200, { 'content-type': 'application/json' })
    },
  )
}
