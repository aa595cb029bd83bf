import { randomUUID } from 'node:crypto'
import type { IncomingMessage, RequestOptions } from 'node:http'
import { Agent as HttpsAgent, request as requestHttps } from 'node:https'
import { setTimeout as wait } from 'node:timers/promises'
import { type BackoffLimits, computeRetryMs, WaiterError } from '@waiter/base'
import { readBody } from '@waiter/base/http'
import { isLoopbackUrl } from '@waiter/base/proxy'
import type { Cluster, HttpSettings } from '../config/cluster.ts'
import { VERSION } from '../version.ts'
import type { ApiAnswer, ApiRequest } from './messages.ts'
import { connectionProblem, readWaiterError } from './problems.ts'

// Avoid `import`, because importing `node:http` also loads Node's WebSocket client, which takes 80 ms.
const { Agent: HttpAgent, request: requestHttp } = process.getBuiltinModule('node:http')

/** Sends requests to one cluster. */
export interface WaiterClient {
  readonly cluster: Cluster
  /** @throws WaiterError if no response arrives */
  send(request: ApiRequest): Promise<ApiAnswer>
}

interface ClientOptions {
  readonly cluster: Cluster
  readonly http: HttpSettings
  /** For `--verbose`: one line per attempt, without credentials. */
  readonly trace: (line: string) => void
}

/** Limits a buffered response. The largest is the overview, with 500 to 1,000 bytes for each token. */
export const BODY_BYTES_MAX: number = 256 * 1024 * 1024
const RETRY: BackoffLimits = { firstMs: 200, maxMs: 120_000 }
/** Limits the whole request, even if data keeps arriving slowly. */
const TOTAL_TIMEOUT_MS = 3_700_000
const OK = 200
const SERVICE_UNAVAILABLE = 503
/** An idle connection does not keep the command from ending. */
const SHARED_AGENTS = { http: new HttpAgent({ keepAlive: true }), https: new HttpsAgent({ keepAlive: true }) }

/**
 * Creates a client with bounded timeouts and retries. Writes and long waits are retried only if they were never sent.
 * Redirects are not followed, because credentials are only for the named host.
 */
export function createClient(options: ClientOptions): WaiterClient {
  const { cluster } = options
  const url = new URL(cluster.url)
  if (cluster.credentials === undefined || url.protocol === 'https:' || isLoopbackUrl(url))
    return { cluster, send: request => sendWithRetries(options, request) }
  // Before credentials cross a network unencrypted, a call without them asks whether that Waiter wants HTTPS.
  const anonymous = { ...options, cluster: { ...cluster, credentials: undefined } }
  let isPlainAccepted = false
  return {
    cluster,
    send: async request => {
      if (!isPlainAccepted) {
        const answer = await sendWithRetries(anonymous, { method: 'GET', path: '/waiter-auth' })
        if (readWaiterError(answer)?.code === 'WTR_HTTPS_REQUIRED') return answer
        isPlainAccepted = true
      }
      return await sendWithRetries(options, request)
    },
  }
}

async function sendWithRetries(options: ClientOptions, request: ApiRequest): Promise<ApiAnswer> {
  const { cluster, http } = options
  for (let attempt = 0; ; attempt++) {
    const isLast = attempt >= http.retries
    // A new connection may reach another router.
    const outcome = await attemptOnce(options, attempt === 0 ? request : { ...request, isOneOfMany: false })
    // Do not retry a call with its own long timeout, because it has already waited when it fails.
    const isRepeatable = request.method === 'GET' && request.readTimeoutMs === undefined
    if (outcome.kind === 'answer') {
      if (isLast || !isRepeatable || outcome.answer.status !== SERVICE_UNAVAILABLE) return outcome.answer
    } else if (isLast || (!isRepeatable && outcome.wasSent)) {
      // A `WaiterError` comes from the request's `download` callback, so do not report it as a connection failure.
      if (outcome.error instanceof WaiterError) throw outcome.error
      throw connectionProblem(cluster, outcome.error, outcome.wasSent && !['GET', 'HEAD'].includes(request.method))
    }
    await wait(computeRetryMs(RETRY, attempt, Math.random))
  }
}

type Outcome =
  | { readonly kind: 'answer'; readonly answer: ApiAnswer }
  | { readonly kind: 'failed'; readonly error: Error; readonly wasSent: boolean }

async function attemptOnce({ cluster, http, trace }: ClientOptions, request: ApiRequest): Promise<Outcome> {
  const cid = `waiter-${VERSION}-${randomUUID()}`
  const startedMs = performance.now()
  const outcome = await exchange(cluster, http, request, cid)
  const result = outcome.kind === 'answer' ? String(outcome.answer.status) : outcome.error.message
  const ms = Math.round(performance.now() - startedMs)
  trace(`${request.method} ${cluster.url}${request.path} → ${result} in ${ms} ms (x-cid ${cid})`)
  return outcome
}

function exchange(cluster: Cluster, http: HttpSettings, request: ApiRequest, cid: string): Promise<Outcome> {
  const { promise, resolve } = Promise.withResolvers<Outcome>()
  const url = new URL(cluster.url + request.path)
  const send = url.protocol === 'https:' ? requestHttps : requestHttp
  const options: RequestOptions = {
    method: request.method,
    headers: headersOf(cluster, request, cid),
    agent: agentFor(cluster, http, request),
    signal: AbortSignal.timeout(TOTAL_TIMEOUT_MS),
  }
  let wasSent = false
  const outgoing = send(url, options)
  const fail = (error: Error): void => {
    resolve({ kind: 'failed', error, wasSent })
    outgoing.destroy()
  }
  const connecting = setTimeout(
    () => fail(new Error(`no connection within ${http.connectTimeoutMs} ms`)),
    http.connectTimeoutMs,
  )
  const readTimeoutMs = request.readTimeoutMs ?? http.readTimeoutMs
  const onConnected = (): void => {
    clearTimeout(connecting)
    wasSent = true
    outgoing.setTimeout(readTimeoutMs, () => fail(new Error(`no answer within ${readTimeoutMs} ms`)))
  }
  outgoing.once('socket', socket => {
    // A socket that is tunnelled through a proxy is already connected.
    if (socket.connecting) socket.once(url.protocol === 'https:' ? 'secureConnect' : 'connect', onConnected)
    else onConnected()
  })
  outgoing.once('close', () => clearTimeout(connecting))
  outgoing.on('error', fail)
  outgoing.once(
    'response',
    incoming =>
      void readAnswer(incoming, request.download).then(answer => {
        resolve({ kind: 'answer', answer })
        // Stop sending the rest of an upload that the server has refused.
        if (request.isOneOfMany !== true) outgoing.destroy()
      }, fail),
  )
  if (request.upload === undefined) outgoing.end(request.body)
  else request.upload.open().once('error', fail).pipe(outgoing)
  return promise
}

function agentFor({ url, proxy }: Cluster, http: HttpSettings, { isOneOfMany }: ApiRequest): RequestOptions['agent'] {
  if (proxy === undefined) return isOneOfMany === true && SHARED_AGENTS[url.startsWith('http:') ? 'http' : 'https']
  if (url.startsWith('http:')) return new HttpAgent({ proxyEnv: { HTTP_PROXY: proxy.href } })
  // The timeout closes the connection if the proxy never opens the tunnel.
  return new HttpsAgent({ proxyEnv: { HTTPS_PROXY: proxy.href }, timeout: http.connectTimeoutMs })
}

function headersOf(cluster: Cluster, request: ApiRequest, cid: string): Record<string, string> {
  const { credentials } = cluster
  const bodyBytes = request.upload?.bytes ?? (request.body === undefined ? undefined : Buffer.byteLength(request.body))
  return {
    accept: 'application/json',
    'user-agent': `waiter/${VERSION} (node ${process.versions.node})`,
    'x-cid': cid,
    ...(bodyBytes === undefined ? {} : { 'content-type': 'application/json', 'content-length': String(bodyBytes) }),
    ...(credentials === undefined ? {} : { authorization: authorizationOf(credentials) }),
    ...request.headers,
  }
}

function authorizationOf(credentials: NonNullable<Cluster['credentials']>): string {
  if (credentials.kind === 'bearer') return `Bearer ${credentials.key}`
  return `Basic ${Buffer.from(`${credentials.user}:${credentials.pass}`).toString('base64')}`
}

async function readAnswer(incoming: IncomingMessage, download: ApiRequest['download']): Promise<ApiAnswer> {
  let body: Buffer = Buffer.alloc(0)
  if (download !== undefined && incoming.statusCode === OK) {
    for await (const chunk of incoming as AsyncIterable<Buffer>) await download(chunk)
  } else {
    const tooLarge = (): Error => new Error(`the answer is larger than ${BODY_BYTES_MAX} bytes`)
    body = await readBody(incoming, BODY_BYTES_MAX, tooLarge)
  }
  const { headers, statusCode = 0 } = incoming
  return {
    status: statusCode,
    header: name => {
      const value = headers[name]
      return Array.isArray(value) ? value.join(', ') : value
    },
    body,
  }
}
