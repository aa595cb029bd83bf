import { type IncomingMessage, request } from 'node:http'
import { type Duplex, pipeline, Readable } from 'node:stream'
import { readBody } from '@waiter/base/http'
import { readLines } from '@waiter/schedulers/driver'
import { describeSilence, EngineError, readEngineError } from './engine-error.ts'
import { type EngineVersion, negotiateVersion, type VersionAnswer } from './engine-version.ts'

const TIMEOUT_MS = 30_000
/** The time for the first call. An engine that needs longer to name its version counts as unreachable. */
const VERSION_TIMEOUT_MS = 10_000
/** The limit on an answer that is read as a whole. The list of a thousand containers has about 2 MiB. */
const BODY_BYTES_MAX = 32 * 1024 * 1024

/** One call of the Docker Engine API. */
export interface EngineCall {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE'
  /** The path without the version, such as `/containers/json`. The caller validates or encodes the names in it. */
  readonly path: string
  /** An undefined value is left out, and an object, such as `filters`, is sent as JSON. */
  readonly query?: Readonly<Record<string, string | number | boolean | object | undefined>>
  readonly headers?: Readonly<Record<string, string>>
  /** A stream is sent as a tar archive, and any other value as JSON. */
  readonly body?: Readable | object
  /** The time for the whole call or, for a stream, until the head of the response. The default is 30 s. */
  readonly timeoutMs?: number
  /** Ends the call and its stream. The call then fails with the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

/**
 * Calls Docker or Podman on a Unix socket. It connects only when it is called, and repeats no call.
 *
 * Each call has a connection of its own, which costs little on a Unix socket. So no call fails because the engine has
 * just closed an idle connection.
 */
export class EngineClient {
  readonly socket: string
  #version: Promise<EngineVersion> | undefined

  constructor(socket: string) {
    this.socket = socket
  }

  /** Says which engine answers. It is asked again after a lost connection, because it may have been upgraded. */
  version(): Promise<EngineVersion> {
    this.#version ??= this.#negotiate().catch(error => {
      this.#version = undefined
      throw error
    })
    return this.#version
  }

  /** Makes a call, and returns its JSON, or undefined if the answer has none. @throws EngineError */
  async json<Answer = undefined>(call: EngineCall): Promise<Answer> {
    return await this.#readJson(call, await this.#prefix())
  }

  /**
   * Makes a call, and returns the body as it arrives. The caller must read it to the end or destroy it, and limits its
   * size and duration.
   *
   * @throws EngineError
   */
  async stream(call: EngineCall): Promise<IncomingMessage> {
    return await this.#send(call, await this.#prefix(), false)
  }

  /**
   * Yields the JSON lines of a pull, a build or the events. Such a call can fail after the status 200, so the caller
   * must look for `error` in the lines.
   *
   * @throws EngineError
   */
  async *lines<Line>(call: EngineCall): AsyncGenerator<Line> {
    const response = await this.stream(call)
    try {
      for await (const line of readLines(response)) if (line.trim() !== '') yield JSON.parse(line) as Line
    } catch (cause) {
      throw this.#explain(call, cause)
    } finally {
      response.destroy()
    }
  }

  /** Connects to the input and output of a container that has not started yet. @throws EngineError */
  async attach(name: string): Promise<Duplex> {
    const query = { stream: true, stdin: true, stdout: true, stderr: true }
    const call: EngineCall = { method: 'POST', path: `/containers/${name}/attach`, query }
    const path = (await this.#prefix()) + call.path + renderQuery(query)
    const headers = { connection: 'Upgrade', upgrade: 'tcp' }
    const { promise, resolve, reject } = Promise.withResolvers<Duplex>()
    const outgoing = request({ socketPath: this.socket, agent: false, method: call.method, path, headers })
    using _timer = setTimeout(() => outgoing.destroy(new Error('it did not answer')), TIMEOUT_MS)
    outgoing.on('error', reject).once('response', async response => {
      const text = await readText(response).catch(() => '')
      reject(readEngineError(`POST ${call.path}`, response.statusCode ?? 0, text))
    })
    outgoing.once('upgrade', (_response, socket, head) => {
      socket.unshift(head)
      resolve(socket)
    })
    outgoing.end()
    try {
      return await promise
    } catch (cause) {
      throw this.#explain(call, cause)
    }
  }

  async #prefix(): Promise<string> {
    return `/v${(await this.version()).api}`
  }

  async #negotiate(): Promise<EngineVersion> {
    const call = { method: 'GET', path: '/version', timeoutMs: VERSION_TIMEOUT_MS } as const
    const version = negotiateVersion((await this.#readJson<VersionAnswer | undefined>(call, '')) ?? {})
    if (version !== undefined) return version
    throw describeSilence(this.socket, new Error('Waiter needs Docker 20.10, Podman 4 or a later release there'))
  }

  async #readJson<Answer>(call: EngineCall, prefix: string): Promise<Answer> {
    const response = await this.#send(call, prefix, true)
    try {
      const text = await readText(response)
      // Podman 4 sends the statistics of a container without a type.
      const isJson = response.headers['content-type']?.includes('json') ?? text.startsWith('{')
      return (isJson && text !== '' ? JSON.parse(text) : undefined) as Answer
    } catch (cause) {
      throw this.#explain(call, cause)
    }
  }

  /** @param isTimedToEnd whether the time limit also covers the body of a successful response */
  async #send(call: EngineCall, prefix: string, isTimedToEnd: boolean): Promise<IncomingMessage> {
    const { method, body, signal, timeoutMs = TIMEOUT_MS } = call
    const head = Promise.withResolvers<IncomingMessage>()
    const type = body instanceof Readable ? 'application/x-tar' : 'application/json'
    const headers = { ...(body !== undefined && { 'content-type': type }), ...call.headers }
    const path = prefix + call.path + renderQuery(call.query)
    const outgoing = request({ socketPath: this.socket, agent: false, method, path, headers, signal }, head.resolve)
    let response: IncomingMessage | undefined
    const timer = setTimeout(
      () => (response ?? outgoing).destroy(new Error(`it did not answer within ${timeoutMs / 1_000} s`)),
      timeoutMs,
    )
    outgoing.on('error', head.reject).once('close', () => clearTimeout(timer))
    if (body instanceof Readable) pipeline(body, outgoing, error => error && head.reject(error))
    else outgoing.end(body === undefined ? undefined : JSON.stringify(body))
    try {
      response = await head.promise
      const status = response.statusCode ?? 0
      // The status 304 says that a container is in the wanted state already.
      if (status >= 300 && status !== 304)
        throw readEngineError(`${method} ${call.path}`, status, await readText(response))
      if (!isTimedToEnd) clearTimeout(timer)
      return response
    } catch (cause) {
      throw this.#explain(call, cause)
    }
  }

  #explain({ signal }: EngineCall, cause: unknown): unknown {
    if (cause instanceof EngineError) return cause
    if (signal?.aborted) return signal.reason
    this.#version = undefined
    return describeSilence(this.socket, cause)
  }
}

function renderQuery(query: EngineCall['query'] = {}): string {
  const search = new URLSearchParams()
  for (const [name, value] of Object.entries(query))
    if (value !== undefined) search.set(name, typeof value === 'object' ? JSON.stringify(value) : String(value))
  return search.size === 0 ? '' : `?${search}`
}

async function readText(response: IncomingMessage): Promise<string> {
  const tooLarge = (): Error => new Error(`its answer has more than ${BODY_BYTES_MAX} bytes`)
  return (await readBody(response, BODY_BYTES_MAX, tooLarge)).toString()
}
