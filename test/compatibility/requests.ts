/** The requests of a program that creates tokens, calls and manages their services, and reads Waiter's state. */
import type { StartedWaiter, TestRequest } from '@waiter/testkit'
import { RECORDED_USER } from '../support/released.ts'
import { echoService, helloService, onTheFly, serviceIdOf } from '../support/services.ts'
import { type Depth, describeJson, describeMetrics, describeResponse, type Facts } from './facts.ts'
import type { Probe } from './probe.ts'

interface Options {
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: unknown
  readonly depth?: Depth
  /** Distinguishes probes with the same request line. */
  readonly note?: string
}

const JSON_HEADERS = { accept: 'application/json', 'content-type': 'application/json' }
const KEYS = { depth: 'keys' } as const
/** Its policy keeps the instance, which the default one would stop at different moments in the two releases. */
const SHOP = echoService('shop', {
  'scaling-policy': 'waiter',
  env: { GREETING: 'hi' },
  metadata: { team: 'shop' },
  'max-instances': 1,
})

export const to = (token: string, headers = {}): Options => ({
  note: token,
  headers: { 'x-waiter-token': token, ...headers },
})

/** `SERVICE` and `INSTANCE` in the request line stand for those of the token `shop`. */
async function send(waiter: StartedWaiter, line: string, { headers, body }: Options = {}) {
  let [method = '', path = ''] = line.split(' ')
  if (path.includes('SERVICE')) {
    const id = await serviceIdOf(waiter, { 'x-waiter-token': 'shop' })
    path = path.replace('SERVICE', id)
    if (path.includes('INSTANCE'))
      path = path.replace('INSTANCE', (await waiter.api(`/apps/${id}`)).instances['active-instances'][0].id)
  }
  const text = typeof body === 'string' ? body : JSON.stringify(body)
  const request: Omit<TestRequest, 'port'> = { method, path, headers: { ...JSON_HEADERS, ...headers } }
  return await waiter.request(body === undefined ? request : { ...request, body: text })
}

export function ask(line: string, options: Options = {}): Probe {
  return {
    name: options.note === undefined ? line : `${line} (${options.note})`,
    isRepeatable: /^(GET |POST \/token-deploy)/.test(line),
    observe: async ({ waiter }) => describeResponse(await send(waiter, line, options), options.depth ?? 'values'),
  }
}

export function look(name: string, observe: (waiter: StartedWaiter) => Promise<Facts>): Probe {
  return { name, isRepeatable: true, observe: ({ waiter }) => observe(waiter) }
}

export const create = (token: string, body: unknown, note?: string): Probe =>
  ask(`POST /token?token=${token}`, { body, ...(note !== undefined && { note }) })

const TOKENS: readonly Probe[] = [
  ask('GET /tokens', { note: 'none' }),
  create('shop', SHOP),
  create('shop', SHOP, 'unchanged'),
  create('shop', { ...SHOP, version: '2' }, 'second version'),
  create(
    'open.example',
    helloService('open', { authentication: 'disabled', 'run-as-user': RECORDED_USER, 'permitted-user': '*' }),
  ),
  create('closed', helloService('closed', { maintenance: { message: 'Back at noon.' } })),
  create('private', helloService('private', { 'permitted-user': 'anna' })),
  create('secure', helloService('secure', { 'https-redirect': true })),
  create('broken', helloService('broken', { cmd: 'echo no >&2; exit 3' })),
  create('half', { cpus: 2 }),
  create('gone', helloService('gone')),
  ask('POST /token?token=annas&update-mode=admin', { body: helloService('annas', { owner: 'anna' }) }),
  ...Object.entries({
    'no JSON': '{',
    'an array': [],
    empty: {},
    'unknown key': { ...SHOP, colour: 'red' },
    'wrong type': { ...SHOP, cpus: 'many' },
    'out of range': { ...SHOP, 'min-instances': 5, 'max-instances': 2 },
    'reserved variable': { ...SHOP, env: { WAITER_PASSWORD: 'x' } },
    metadata: { ...SHOP, 'last-update-time': 1 },
    deleted: { ...SHOP, deleted: true },
  }).map(([note, body]) => create('invalid', body, note)),
  create('no%20name', SHOP),
  ask('POST /token', { body: SHOP }),
  ask('POST /token?token=shop', { body: SHOP, headers: { 'if-match': 'E-0' }, note: 'stale etag' }),
  ask('PUT /token?token=shop', { body: SHOP }),
  ask('DELETE /token?token=gone'),
  ask('DELETE /token?token=unknown'),
  ...[
    '/token?token=shop',
    '/token?token=shop&include=metadata',
    '/token?token=unknown',
    '/token?token=gone',
    '/token?token=gone&include=deleted&include=metadata',
    '/token-history?token=shop',
    '/tokens?name=shop',
    '/tokens?name=shop&include=metadata,service-id',
    '/tokens?name=gone&include=deleted,metadata',
    '/tokens?owner=anna',
    '/tokens?maintenance=true',
    '/tokens/owners',
  ].map(path => ask(`GET ${path}`)),
  ask('GET /token', to('shop')),
  ask('DELETE /token?token=gone&hard-delete=true'),
  ask('POST /tokens/reindex'),
  ask('POST /tokens/refresh', { body: { token: 'shop' } }),
]

const ECHO = { ...KEYS, headers: { 'x-waiter-token': 'shop' } }
const SERVICES: readonly Probe[] = [
  ask('GET /service-id', to('shop')),
  ask('GET /service-id', { headers: onTheFly(helloService('unnamed')), note: 'headers' }),
  ask('GET /service-id', { ...to('half,shop'), note: 'merged tokens' }),
  ask('GET /path?query=1', ECHO),
  ask('POST /form', { ...ECHO, body: 'text' }),
  ask('HEAD /', ECHO),
  ask('GET /teapot', ECHO),
  ask('GET /debug', { ...KEYS, headers: { ...ECHO.headers, 'x-waiter-debug': 'true', 'x-cid': 'mine' } }),
  ...[{}, { authorization: 'Bearer mine', cookie: 'a=b', 'x-forwarded-for': '192.0.2.1', 'x-cid': 'mine' }].map(own =>
    look(`what a service gets (${Object.keys(own).join(', ') || 'plain'})`, async waiter => {
      const { method, url, headers, env } = JSON.parse((await send(waiter, 'GET /a%20b?c=d', to('shop', own))).text)
      const secret = `Basic ${Buffer.from(`waiter:${env.WAITER_PASSWORD}`).toString('base64')}`
      const shown = Object.entries(headers).map(([name, value]) => [name, value === secret ? 'CREDENTIALS' : value])
      const { GREETING, WAITER_CPUS, WAITER_MEM_MB, WAITER_SERVICE_ID, WAITER_USERNAME } = env
      const variables = { GREETING, WAITER_CPUS, WAITER_MEM_MB, WAITER_SERVICE_ID, WAITER_USERNAME }
      return describeJson({ method, url, headers: Object.fromEntries(shown), variables }, 'values')
    }),
  ),
  ask('GET /', { headers: { host: 'open.example' }, note: 'host name' }),
  ...['http://open.example', 'https://other.example'].flatMap(origin => [
    ask('GET /', { headers: { host: 'open.example', origin }, note: origin }),
    ask('OPTIONS /', {
      headers: { host: 'open.example', origin, 'access-control-request-method': 'PUT' },
      note: origin,
    }),
  ]),
  ask('GET /', { headers: onTheFly(helloService('unnamed')), note: 'headers' }),
  ask('GET /', { headers: { 'x-waiter-cpus': '1' }, note: 'incomplete headers' }),
  ask('GET /tokens', { headers: { host: 'unknown.example' }, note: 'unknown host name' }),
  ...['unknown', 'gone', 'half', 'closed', 'private', 'secure'].map(token => ask('GET /', to(token))),
  ask('GET /', { ...to('broken'), ...KEYS }),
  ...['text/plain', 'text/html'].map(accept =>
    ask('GET /', { ...to('closed', { accept }), note: `closed, as ${accept}` }),
  ),
  ...['unknown', 'half', 'closed', 'open.example'].map(token => ask('GET /waiter-ping', { ...to(token), ...KEYS })),
  look('the results of pings', async waiter => {
    const tokens = ['half', 'closed', 'open.example']
    const answers = await Promise.all(tokens.map(token => send(waiter, 'GET /waiter-ping', to(token))))
    const results = answers.map(({ text }) => JSON.parse(text)['ping-response'])
    return results.map(({ result, status }, index) => `${tokens[index]}: ${result} ${status}`)
  }),
]

const APPS: readonly Probe[] = [
  ask('GET /apps?token=shop', KEYS),
  ask('GET /apps?token=shop&include=references&effective-parameters=true', KEYS),
  ask('GET /apps/SERVICE?include=references,metrics', KEYS),
  ...['shop', 'open.example'].map(token =>
    look(`the description and the defaults of ${token}`, async waiter => {
      await send(waiter, 'GET /', to(token))
      const id = await serviceIdOf(waiter, { 'x-waiter-token': token })
      const app = await waiter.api(`/apps/${id}?effective-parameters=true`)
      return ['service-description', 'effective-parameters'].flatMap(key => describeJson(app[key], 'values', key))
    }),
  ),
  ask('GET /apps/unknown'),
  ask('GET /apps/instances', KEYS),
  ask('GET /apps/SERVICE/await/healthy?timeout=30000', KEYS),
  ask('GET /apps/SERVICE/await/nothing?timeout=1'),
  ask('GET /apps/SERVICE/logs?instance-id=INSTANCE&host=127.0.0.1', KEYS),
  ask('GET /apps/SERVICE/refresh'),
  ask('POST /apps/SERVICE/override', { body: { 'max-queue-length': 7 } }),
  ask('POST /apps/SERVICE/override', { body: { cmd: 'other' }, note: 'not allowed' }),
  ask('GET /apps/SERVICE/override'),
  ask('DELETE /apps/SERVICE/override'),
  ask('POST /apps/SERVICE/suspend'),
  ask('GET /', { ...to('shop'), note: 'suspended' }),
  ask('POST /apps/SERVICE/resume'),
  ask('GET /ejected/SERVICE'),
  ask('POST /eject', { body: {} }),
  ask('GET /logs?token=shop', KEYS),
  ask('GET /token-versions?token=shop', KEYS),
  ask('GET /token-demand?token=shop', KEYS),
  ask('POST /token-deploy?token=shop', KEYS),
  ask('POST /token-retry?token=shop'),
  ask('POST /token-rollback?token=half'),
  ask('GET /overview?name=shop', KEYS),
  ask('GET /explain?name=shop', KEYS),
  ask('GET /explain?name=unknown'),
]

const OPERATIONS: readonly Probe[] = [
  ...['/status', '/profiles', '/drain', '/waiter-auth', '/nothing', '/state/leadr'].map(path => ask(`GET ${path}`)),
  ...['/', '/state', '/state/SERVICE', '/metrics', '/cluster/members', '/cluster/platforms'].map(path =>
    ask(`GET ${path}`, KEYS),
  ),
  ...['expires-at', 'keep-alive'].map(name => ask(`GET /.well-known/auth/${name}`, KEYS)),
  ask('GET /.well-known/oidc/v1/openid-enabled', KEYS),
  ask('GET /waiter-async/v2/status/nothing'),
  ask('POST /cluster/transfer-leader?node=unknown'),
  ask('POST /cluster/leave?node=unknown'),
  ask('POST /cluster/restore', { body: 'no snapshot' }),
  look('every part of /state', async waiter => {
    const facts: string[] = []
    for (const name of Object.keys((await waiter.api('/state')).details))
      facts.push(...describeJson(await waiter.api(`/state/${name}`), 'keys', name))
    return facts
  }),
  look('the default configuration', async waiter => {
    const settings = JSON.stringify(await waiter.api('/settings')).replaceAll(waiter.dataDirectory, 'DATA')
    return describeJson(JSON.parse(settings.replace(/(?<="port-range":)\[.*?\]/, '[]')), 'values')
  }),
  look('the Prometheus metrics', async waiter =>
    describeMetrics((await send(waiter, 'GET /metrics?format=prometheus')).text),
  ),
  look('the OpenAPI document', async waiter => {
    const { paths, components } = await waiter.api('/openapi.json')
    const parameters = Object.entries<object>(paths).flatMap(([path, operations]) =>
      Object.entries(operations).flatMap(([method, { parameters = [] }]) =>
        parameters.map(({ name }: { name: string }) => `${method} ${path} takes ${name}`),
      ),
    )
    const names = describeJson({ paths, components }, 'keys').filter(fact =>
      /(properties|responses)\.[^.:]+$/.test(fact),
    )
    return [...parameters, ...names]
  }),
]

/** These leave the token `shop` with one running instance. */
export const REQUESTS: readonly Probe[] = [...TOKENS, ...SERVICES, ...APPS, ...OPERATIONS]

/** These stop instances or leave the releases with different tokens, so they come last. */
export const LAST_REQUESTS: readonly Probe[] = [
  create('bens', helloService('bens', { owner: 'ben' })),
  ask('POST /close', { ...ECHO, body: 'text' }),
  ask('POST /apps/SERVICE/instance/unknown/kill', KEYS),
  ask('POST /apps/SERVICE/instance/INSTANCE/expire', KEYS),
  ask('DELETE /apps/SERVICE', KEYS),
  ask('POST /drain', KEYS),
  ask('GET /status', { note: 'draining', ...KEYS }),
  ask('POST /undrain', KEYS),
]
