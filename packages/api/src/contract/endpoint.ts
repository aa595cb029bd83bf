import { WaiterError } from '@waiter/base'
import { invalidJson, type JsonLimits, type PermissionName, parseLimitedJson, type TokenError } from '@waiter/services'
import type { Hono } from 'hono'
import type { z } from 'zod'
import { type ApiCall, type ApiEnvironment, type ApiParts, queryOf, requireAdministrator } from '../api-context.ts'
import { decodeBody } from './decode-body.ts'
import { badRequest, parseQuery, type QueryOf, type QueryShape } from './query.ts'

/** One possible response of an endpoint. */
export interface AnswerSpec {
  readonly description: string
  readonly json?: z.ZodType
  /** The media types of non-JSON responses. */
  readonly media?: readonly string[]
}

/** An endpoint's public contract, which is used for `/openapi.json` and to validate requests. */
export interface EndpointSpec {
  readonly method: 'get' | 'post' | 'delete' | 'put' | 'patch'
  /** The path in Hono's notation, such as `/apps/:id`. */
  readonly path: string
  readonly summary: string
  readonly description?: string
  readonly tag: string
  /** The permission that the caller needs on the named object. The handler checks it, except for `administrator`. */
  readonly access: PermissionName
  /**
   * Marks a GET endpoint that has side effects, as some do in the original Waiter. Web pages of other origins may not
   * call it.
   */
  readonly isChange?: true
  readonly query?: QueryShape
  /** Documents the query parameters that `query` does not declare. If absent, such parameters are ignored. */
  readonly otherQuery?: string
  readonly body?: z.ZodType
  readonly answers: Readonly<Record<number, AnswerSpec>>
}

/** An endpoint names its `tag` only if it belongs to another section than its neighbours. */
type Declaration = Omit<EndpointSpec, 'tag'> & { readonly tag?: string }

/** A validated request to an endpoint. */
export interface EndpointRequest<Spec extends Declaration> {
  readonly call: ApiCall
  readonly query: QueryOf<Spec['query'] extends QueryShape ? Spec['query'] : Record<never, never>>
  readonly body: Spec['body'] extends z.ZodType ? z.output<Spec['body']> : undefined
  /** Returns a path parameter by name. */
  param(name: string): string
}

/** Limits for request bodies other than tokens: overrides, metrics and small commands. */
const BODY_LIMITS: JsonLimits = { charsMax: 1_048_576, depthMax: 16, itemsMax: 32_768 }
export const BODY_BYTES_MAX = 1_048_576

/** Adds the endpoints of one section of the OpenAPI document, and validates their requests. */
export class Endpoints {
  readonly #registry: EndpointRegistry
  readonly #parts: ApiParts
  readonly #tag: string

  constructor(registry: EndpointRegistry, parts: ApiParts, tag: string) {
    this.#registry = registry
    this.#parts = parts
    this.#tag = tag
  }

  add<const Spec extends Declaration>(
    spec: Spec,
    handle: (request: EndpointRequest<Spec>) => Response | Promise<Response>,
  ): void {
    this.route(spec, async call => {
      if (spec.isChange) refuseForeignSite(call)
      const query = parseQuery(queryOf(call), spec.query ?? {})
      const body = spec.body === undefined ? undefined : await readBody(call, spec.body)
      if (spec.access === 'administrator') requireAdministrator(call, this.#parts)
      const request = { call, query, body, param: (name: string) => call.req.param(name) ?? '' }
      return await handle(request as EndpointRequest<Spec>)
    })
  }

  /**
   * Registers an endpoint whose handler validates the request itself, because a schema cannot express its rules. Such a
   * handler also checks for an administrator itself.
   */
  route(spec: Declaration, handle: (call: ApiCall) => Response | Promise<Response>): void {
    this.#registry.register({ tag: this.#tag, ...spec }, handle)
  }
}

/** All API endpoints. The registry routes requests, and supplies the OpenAPI document. */
export class EndpointRegistry {
  readonly #app: Hono<ApiEnvironment>
  readonly #specs: EndpointSpec[] = []

  constructor(app: Hono<ApiEnvironment>) {
    this.#app = app
  }

  get specs(): readonly EndpointSpec[] {
    return this.#specs
  }

  register(spec: EndpointSpec, handle: (call: ApiCall) => Response | Promise<Response>): void {
    this.#specs.push(spec)
    this.#app.on(spec.method.toUpperCase(), spec.path, handle)
  }

  /** The methods of all endpoints that have this path. */
  methodsOf(path: string): readonly string[] {
    const methods = this.#specs.filter(spec => matchesPath(spec.path, path)).map(spec => spec.method.toUpperCase())
    return [...new Set(methods.includes('GET') ? [...methods, 'HEAD'] : methods)].sort()
  }

  /** Finds the most specific endpoint for a request. A path without parameters takes precedence. */
  find(method: string, path: string): EndpointSpec | undefined {
    const found = this.#specs.filter(spec => spec.method === method.toLowerCase() && matchesPath(spec.path, path))
    return found.find(spec => !spec.path.includes(':')) ?? found[0]
  }
}

function matchesPath(pattern: string, path: string): boolean {
  if (pattern.endsWith('/*')) return path.startsWith(pattern.slice(0, -1))
  if (!pattern.includes(':')) return pattern === path
  const wanted = pattern.split('/')
  const given = path.split('/')
  if (wanted.length !== given.length) return false
  return wanted.every((part, index) => (part.startsWith(':') ? given[index] !== '' : part === given[index]))
}

async function readBody(call: ApiCall, schema: z.ZodType): Promise<unknown> {
  const bytes = await call.env.exchange.readBody(BODY_BYTES_MAX)
  const json = parseLimitedJson(decodeBody(bytes, notJson), BODY_LIMITS)
  if (!json.ok) throw notJson(invalidJson(json.error))
  const parsed = schema.safeParse(json.value)
  if (parsed.success) return parsed.data
  const issue = parsed.error.issues[0]
  throw badRequest(issue?.message ?? 'Invalid JSON payload', { field: issue?.path.map(String).join('.') ?? '' })
}

function notJson({ message, details }: TokenError): WaiterError {
  return badRequest(message, details)
}

/**
 * Refuses a request whose `sec-fetch-site` or `origin` header shows that it comes from another site's web page. Clients
 * other than browsers do not send these headers, so they pass.
 */
function refuseForeignSite(call: ApiCall): void {
  const { head } = call.env.exchange
  const site = head.get('sec-fetch-site') ?? 'none'
  const origin = head.get('origin')
  const isOwn = origin === undefined || origin.replace(/^https?:\/\//, '') === head.authority
  if (isOwn && (site === 'none' || site === 'same-origin')) return
  throw new WaiterError('Cross-origin request not allowed', { code: 'WTR_FOREIGN_ORIGIN', status: 403 })
}
