import type { JsonObject } from '../../values/json.ts'
import { listOfMaps, textLike } from '../../values/list-checks.ts'
import { oneOf, TEXT_LIST_SCHEMA, TEXT_SCHEMA, withSchema } from '../../values/value-checks.ts'

export const NO_WAKE_RULES_MAX = 16
export const NO_WAKE_BODY_CHARS_MAX = 2_048
/** A forwarded `no-wake` request ends after this time, so that a stream cannot keep an instance from stopping. */
export const NO_WAKE_MS_MAX = 60_000
/** Only the start of a longer `user-agent` header is searched. */
const AGENT_CHARS_MAX = 512
const METHODS = ['DELETE', 'GET', 'HEAD', 'OPTIONS', 'PATCH', 'POST', 'PUT']
/** Other methods must be named, because the fixed answer would discard a form or a webhook. */
const DEFAULT_METHODS = ['GET', 'HEAD']
const NO_CONTENT = 204

/** One rule of `no-wake`. A request must match all of `path`, `methods` and `user-agent`. */
export interface NoWakeRule {
  /** The whole path, or its beginning followed by `*`. */
  readonly path?: string
  readonly methods?: readonly string[]
  /** A part of the `user-agent` header, in any case. */
  readonly 'user-agent'?: string
  readonly status?: number
  readonly body?: string
  readonly 'content-type'?: 'text/plain' | 'application/json'
}

/** The response to a `no-wake` request while its service sleeps. */
export interface FixedAnswer {
  readonly status: number
  readonly headers: readonly (readonly [name: string, value: string])[]
  readonly body: string
}

interface MatchedRequest {
  readonly method: string
  readonly path: string
  get(name: string): string | undefined
}

/** Returns the fixed answer of the first rule that matches the request. */
export type NoWakeMatcher = (request: MatchedRequest) => FixedAnswer | undefined

export const checkNoWake = listOfMaps<NoWakeRule>({
  entriesMax: NO_WAKE_RULES_MAX,
  example: '{"path": "/robots.txt"}',
  keys: {
    path: textLike(
      /^\/[!"$-)+->@-~]*\*?$/,
      256,
      'a percent-encoded path without a query, such as /robots.txt. Only its last character can be *',
    ),
    methods: withSchema(TEXT_LIST_SCHEMA, (value, name) =>
      Array.isArray(value) && value.length > 0 && value.length <= METHODS.length && value.every(isMethod)
        ? undefined
        : `${name} must be a list with some of ${METHODS.join(', ')}.`,
    ),
    'user-agent': textLike(/^[!-~][ -~]*$/, 64, 'a part of the header in ASCII, such as UptimeRobot'),
    status: withSchema({ type: 'integer' }, (value, name) =>
      isFixedStatus(value) ? undefined : `${name} must be 200, 204, or an integer between 400 and 599.`,
    ),
    body: withSchema(TEXT_SCHEMA, (value, name) =>
      typeof value === 'string' && value.length <= NO_WAKE_BODY_CHARS_MAX && value.isWellFormed()
        ? undefined
        : `${name} must be a string of at most ${NO_WAKE_BODY_CHARS_MAX} characters.`,
    ),
    // A browser runs neither of these types, so a token cannot put a page or a script on Waiter's own origin.
    'content-type': oneOf(['text/plain', 'application/json']),
  },
  checkEntry: checkRule,
})

function isMethod(value: unknown): boolean {
  return METHODS.some(method => method === value)
}

function isFixedStatus(value: unknown): boolean {
  return (
    value === 200 || value === NO_CONTENT || (Number.isInteger(value) && Number(value) >= 400 && Number(value) < 600)
  )
}

function checkRule(rule: JsonObject, where: string): string | undefined {
  if (rule['path'] === undefined && rule['user-agent'] === undefined && rule['methods'] === undefined)
    return `${where} must have path, user-agent or methods.`
  return rule['status'] === NO_CONTENT && rule['body'] ? `${where} cannot have a body with status 204.` : undefined
}

/** Prepares valid rules for matching. Returns undefined if there are none. */
export function compileNoWake(rules: readonly NoWakeRule[] | undefined): NoWakeMatcher | undefined {
  if (rules === undefined || rules.length === 0) return undefined
  const compiled = rules.map(rule => {
    const { path = '*', methods = DEFAULT_METHODS } = rule
    const prefix = path.endsWith('*') ? path.slice(0, -1) : undefined
    return { path, prefix, methods, agent: rule['user-agent']?.toLowerCase(), answer: answerOf(rule) }
  })
  return request => {
    let sentAgent: string | undefined
    for (const { path, prefix, methods, agent, answer } of compiled) {
      if (!methods.includes(request.method)) continue
      if (prefix === undefined ? request.path !== path : !request.path.startsWith(prefix)) continue
      if (agent === undefined) return answer
      sentAgent ??= (request.get('user-agent') ?? '').slice(0, AGENT_CHARS_MAX).toLowerCase()
      if (sentAgent.includes(agent)) return answer
    }
    return undefined
  }
}

function answerOf({ status = 200, body = '', 'content-type': type = 'text/plain' }: NoWakeRule): FixedAnswer {
  const headers = [
    ['content-type', `${type}; charset=utf-8`],
    ['x-content-type-options', 'nosniff'],
    ['content-security-policy', "default-src 'none'; sandbox"],
    // A cache must not serve this answer in place of the application's.
    ['cache-control', 'no-store'],
    ['x-waiter-asleep', 'true'],
  ] as const
  return { status, headers, body }
}
