import { schemeOf } from '@waiter/auth'
import type { Exchange } from '@waiter/proxy'
import { chooseFormat, supportLinksFor } from '@waiter/router'
import { localAddress } from '@waiter/services'
import { z } from 'zod'
import { type ApiCall, type ApiParts, answer, answerText, isLoggedIn } from '../api-context.ts'
import { describeOutages } from '../cluster/platform-routes.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { include } from '../contract/query.ts'
import { supportInfoSchema } from '../schemas/error.ts'
import { warnOfDisks } from '../status/disk-warnings.ts'

/** Limits the request body of `/status`, because the endpoint needs no login. */
export const STATUS_BODY_BYTES_MAX: number = 16 * 1024 * 1024

const welcomeSchema = z.strictObject({
  cid: z.string(),
  host: z.string(),
  hostname: z.string(),
  message: z.string(),
  port: z.int(),
  'support-info': supportInfoSchema,
  timestamp: z.string(),
})

const statusSchema = z.strictObject({
  status: z.literal('ok'),
  'request-info': z
    .looseObject({
      'client-protocol': z.string(),
      headers: z.record(z.string(), z.string()),
      'internal-protocol': z.string(),
      'query-string': z.string().nullable(),
      'remote-addr': z.string(),
      'request-id': z.string(),
      'request-method': z.string(),
      'request-time': z.string(),
      'router-id': z.string(),
      scheme: z.string(),
      trailers: z.record(z.string(), z.string()).optional(),
      uri: z.string(),
    })
    .optional(),
  'server-info': z.strictObject({ version: z.string() }).optional(),
  warnings: z.array(z.string()).optional(),
})

type ShowPage = (call: ApiCall) => Promise<Response>

/** Registers `/`, `/status`, `/settings` and `/profiles`. */
export function addBasicRoutes(endpoints: Endpoints, parts: ApiParts, showPage: ShowPage): void {
  addWelcome(endpoints, parts, showPage)
  addStatus(endpoints, parts)
  const { options } = parts
  const startedAt = new Date().toISOString()

  endpoints.add(
    {
      method: 'get',
      path: '/settings',
      summary: 'Show the configuration in force, without secrets',
      description: 'With defaults; secrets are hidden.',
      access: 'user',
      answers: {
        200: {
          description: 'The configuration.',
          json: z.looseObject({ 'git-version': z.string(), 'started-at': z.string() }),
        },
      },
    },
    ({ call }) =>
      call.json({
        ...options.settings,
        'git-version': options.version,
        'started-at': startedAt,
      }),
  )

  endpoints.add(
    {
      method: 'get',
      path: '/profiles',
      summary: 'List the named sets of defaults for services',
      tag: 'services',
      access: 'user',
      answers: {
        200: {
          description: 'The profiles.',
          json: z.array(z.strictObject({ name: z.string(), defaults: z.looseObject({}) })),
        },
      },
    },
    ({ call }) =>
      call.json(Object.entries(options.services.profiles).map(([name, { defaults }]) => ({ name, defaults }))),
  )
}

function addWelcome(endpoints: Endpoints, { options }: ApiParts, showPage: ShowPage): void {
  endpoints.add(
    {
      method: 'get',
      path: '/',
      summary: 'Welcome',
      tag: 'pages',
      access: 'public',
      answers: {
        200: {
          description: 'By `accept`: a greeting, or the dashboard.',
          json: welcomeSchema,
          media: ['text/html', 'text/plain'],
        },
      },
    },
    ({ call }) => {
      const { exchange, context } = call.env
      const { head } = exchange
      const format = chooseFormat({ accept: head.get('accept'), contentType: head.get('content-type') })
      const address = exchange.isSecure ? undefined : localAddress('NAME', `http://${head.authority}`)
      if (format === 'text') return answerText(call, welcomeText(address))
      if (format === 'html') return showPage(call)
      return call.json({
        cid: context.cid,
        host: head.authority,
        hostname: options.services.waiterHostnames[0],
        message: 'Welcome to Waiter',
        port: exchange.localPort,
        'support-info': supportLinksFor(options.supportInfo, undefined, { cid: context.cid, host: head.authority }),
        timestamp: new Date().toISOString(),
      })
    },
  )
}

function addStatus(endpoints: Endpoints, parts: ApiParts): void {
  const { options, drain, clientFacts, leader } = parts
  endpoints.add(
    {
      method: 'get',
      path: '/status',
      summary: 'Answer 200, or 503 while the node drains',
      access: 'public',
      query: { include: include('include', ['request-info', 'server-info']) },
      answers: {
        200: { description: 'It does.', json: statusSchema },
        503: { description: 'It is draining.', json: z.strictObject({ message: z.string() }) },
      },
    },
    async ({ call, query }) => {
      if (drain.since !== undefined) return answer(call, 503, { message: 'Router is in drain mode.' })
      const { exchange, context } = call.env
      const { head } = exchange
      const headers: Record<string, string> = {}
      head.forEach((name, value) => {
        // Leave credentials out of the echoed request headers, because any website may embed this response.
        if (!/^(?:authorization|proxy-authorization|x-waiter-authorization|cookie)$/i.test(name))
          headers[name.toLowerCase()] = value
      })
      const requestInfo = {
        'client-protocol': clientFacts.protocolOf(exchange),
        headers,
        'internal-protocol': `HTTP/${head.httpVersion}`,
        'query-string': head.query,
        'remote-addr': exchange.remoteAddress,
        'request-id': `${context.cid}-${schemeOf(exchange)}`,
        'request-method': head.method.toLowerCase(),
        'request-time': new Date().toISOString(),
        'router-id': options.routerId,
        scheme: clientFacts.isHttps(exchange) ? 'https' : 'http',
        ...(query.include.has('request-info') ? await readTrailers(exchange) : {}),
        uri: head.path,
      }
      const disks = await warnOfDisks(parts, () => isLoggedIn(call, parts).catch(() => false))
      const warnings = [...disks, ...options.warnings(), ...describeOutages(leader())]
      return call.json({
        status: 'ok',
        ...(warnings.length === 0 ? {} : { warnings }),
        ...(query.include.has('request-info') ? { 'request-info': requestInfo } : {}),
        ...(query.include.has('server-info') ? { 'server-info': { version: options.version } } : {}),
      })
    },
  )
}

/** Reads the request's trailers. They follow the body, so the body is read and discarded first. */
async function readTrailers(exchange: Exchange): Promise<{ readonly trailers?: Record<string, string> }> {
  await exchange.readBodyInPieces(STATUS_BODY_BYTES_MAX, async () => undefined)
  const trailers = new Map<string, string>()
  for (const { name, value } of exchange.requestTrailers?.() ?? [])
    trailers.set(name, trailers.has(name) ? `${trailers.get(name)},${value}` : value)
  return trailers.size === 0 ? {} : { trailers: Object.fromEntries(trailers) }
}

const PAGES: readonly (readonly [path: string, name: string])[] = [
  ['/apps', 'Services'],
  ['/tokens', 'Tokens'],
  ['/state', 'State'],
  ['/metrics', 'Metrics'],
  ['/settings', 'Settings'],
  ['/openapi.json', 'This API'],
]

/** @param address the URL at which browsers on this machine reach a token's service */
function welcomeText(address: string | undefined): string {
  const lines = PAGES.map(([path, name]) => `  ${name.padEnd(9)} ${path}\n`)
  const place = address === undefined ? '' : `\nThe service of the token NAME is at ${address}\n`
  return `Welcome to Waiter\n\n${lines.join('')}${place}`
}
