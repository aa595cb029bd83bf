import type { Agent, IncomingMessage } from 'node:http'
import { urlToHttpOptions } from 'node:url'
import { readBody, sendRequest } from '@waiter/base/http'

// A static import of `node:http` would also load Node's WebSocket client, which slows startup.
const http = process.getBuiltinModule('node:http')
const https = process.getBuiltinModule('node:https')

/** The limit on concurrent connections to one server. */
const CONNECTIONS_MAX = 16
/** Idle connections are closed before a proxy or firewall drops them silently. */
const IDLE_MS_MAX = 4_000
/** The response timeout. Mesos responds from memory, so a server that takes this long is treated as down. */
export const ANSWER_MS_MAX = 15_000
const BODY_BYTES_MAX = 16 * 1024 * 1024

export interface Credentials {
  readonly principal: string
  readonly secret: string
}

export interface HttpClientOptions {
  readonly credentials?: Credentials | undefined
  /** Certificates (PEM) of the authorities to trust. Default: those that Node trusts. */
  readonly ca?: string | undefined
}

export interface HttpAnswer {
  readonly status: number
  readonly text: string
}

export interface PostOptions {
  /** Default: POST. */
  readonly method?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly signal?: AbortSignal | undefined
}

/** Sends JSON to masters, agents or Marathon. */
export class HttpClient {
  readonly #headers: Readonly<Record<string, string>>
  readonly #plain: Agent
  readonly #secure: Agent

  constructor({ credentials, ca }: HttpClientOptions = {}) {
    const basic = credentials && Buffer.from(`${credentials.principal}:${credentials.secret}`).toString('base64')
    this.#headers = {
      // Mesos responds with 415 if the content type has a charset.
      'content-type': 'application/json',
      accept: 'application/json',
      ...(basic === undefined ? {} : { authorization: `Basic ${basic}` }),
    }
    const pool = { keepAlive: true, maxSockets: CONNECTIONS_MAX, timeout: IDLE_MS_MAX }
    this.#plain = new http.Agent(pool)
    this.#secure = new https.Agent({ ...pool, ca })
  }

  get hasCredentials(): boolean {
    return 'authorization' in this.#headers
  }

  /** Resolves with the response headers. The caller reads the body. */
  async open(
    url: URL,
    body: object | undefined,
    { method = 'POST', headers, signal }: PostOptions = {},
  ): Promise<IncomingMessage> {
    signal?.throwIfAborted()
    const isSecure = url.protocol === 'https:'
    return await sendRequest({
      ...urlToHttpOptions(url),
      isSecure,
      method,
      agent: isSecure ? this.#secure : this.#plain,
      headers: { ...this.#headers, ...headers },
      // Replace unpaired UTF-16 surrogates in strings, because the Mesos JSON parser rejects them.
      body: JSON.stringify(body, (_, value) => (typeof value === 'string' ? value.toWellFormed() : value)),
      signal,
      responseTimeout: { ms: ANSWER_MS_MAX, createError: tooSlow },
    })
  }

  async post(url: URL, body: object, options?: PostOptions): Promise<HttpAnswer> {
    return await readAnswer(await this.open(url, body, options))
  }

  close(): void {
    this.#plain.destroy()
    this.#secure.destroy()
  }
}

export async function readAnswer(response: IncomingMessage, bytesMax: number = BODY_BYTES_MAX): Promise<HttpAnswer> {
  using _timer = setTimeout(() => response.destroy(tooSlow()), ANSWER_MS_MAX)
  const body = await readBody(response, bytesMax, () => new Error(`the answer is larger than ${bytesMax} bytes`))
  return { status: response.statusCode ?? 0, text: body.toString() }
}

/** Describes an unexpected response in one human-readable line. */
export function describeAnswer({ status, text }: HttpAnswer): string {
  if (status === 401) return 'status 401: the principal and the secret are missing or wrong'
  // After a syntax error, Mesos quotes the request, which can contain secrets. Cut that part off.
  const reason = text.slice(0, 300).split(/ near: |\n/)[0]
  return reason ? `status ${status}: ${reason}` : `status ${status}`
}

function tooSlow(): Error {
  return new Error(`no answer within ${ANSWER_MS_MAX / 1000} s`)
}
