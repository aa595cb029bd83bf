import { readFileSync } from 'node:fs'
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { Agent, request } from 'node:https'
import { createInterface } from 'node:readline'
import { parse } from 'yaml'

interface Kubeconfig {
  readonly 'current-context': string
  readonly contexts: readonly { readonly name: string; readonly context: { cluster: string; user: string } }[]
  readonly clusters: readonly { readonly name: string; readonly cluster: ClusterEntry }[]
  readonly users: readonly { readonly name: string; readonly user: UserEntry }[]
}

interface ClusterEntry {
  readonly server: string
  readonly 'certificate-authority'?: string
  readonly 'certificate-authority-data'?: string
}

interface UserEntry {
  readonly token?: string
  readonly 'client-certificate'?: string
  readonly 'client-certificate-data'?: string
  readonly 'client-key'?: string
  readonly 'client-key-data'?: string
}

export interface ApiAnswer {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly text: string
  /** The body, if it is JSON. */
  readonly body: unknown
}

export interface CallOptions {
  readonly contentType?: string
  /** Overrides the client's bearer token. An empty string sends none. */
  readonly token?: string
}

/** One event of a watch stream. */
export interface WatchEvent {
  readonly type: string
  readonly object: { readonly metadata?: Readonly<Record<string, unknown>>; readonly [field: string]: unknown }
}

/**
 * Calls the API server of a kubeconfig and returns its raw responses. Tests use it with both the fake and real
 * clusters.
 */
export class KubernetesClient implements Disposable {
  readonly #server: string
  readonly #token: string | undefined
  readonly #agent: Agent

  constructor(kubeconfigPath: string) {
    const config = parse(readFileSync(kubeconfigPath, 'utf8')) as Kubeconfig
    const context = find(config.contexts, config['current-context']).context
    const { cluster } = find(config.clusters, context.cluster)
    const { user } = find(config.users, context.user)
    this.#server = cluster.server
    this.#token = user.token
    const ca = readPem(cluster['certificate-authority-data'], cluster['certificate-authority'])
    const cert = readPem(user['client-certificate-data'], user['client-certificate'])
    const key = readPem(user['client-key-data'], user['client-key'])
    this.#agent = new Agent({
      keepAlive: true,
      ...(ca === undefined ? {} : { ca }),
      ...(cert === undefined || key === undefined ? {} : { cert, key }),
    })
  }

  async call(method: string, path: string, body?: unknown, options: CallOptions = {}): Promise<ApiAnswer> {
    const response = await this.#send(method, path, body, options)
    const pieces: Buffer[] = []
    for await (const piece of response as AsyncIterable<Buffer>) pieces.push(piece)
    const text = Buffer.concat(pieces).toString()
    const isJson = response.headers['content-type']?.startsWith('application/json') ?? false
    return {
      status: response.statusCode ?? 0,
      headers: response.headers,
      text,
      body: isJson ? JSON.parse(text) : undefined,
    }
  }

  /** Yields the events of a watch until it ends. */
  async *watch(path: string): AsyncGenerator<WatchEvent> {
    const response = await this.#send('GET', path, undefined, {})
    try {
      if (response.statusCode !== 200) throw new Error(`the watch of ${path} was answered with ${response.statusCode}`)
      for await (const line of createInterface({ input: response })) yield JSON.parse(line) as WatchEvent
    } finally {
      response.destroy()
    }
  }

  [Symbol.dispose](): void {
    this.#agent.destroy()
  }

  #send(method: string, path: string, body: unknown, options: CallOptions): Promise<IncomingMessage> {
    const { contentType = 'application/json', token = this.#token ?? '' } = options
    const headers = {
      accept: 'application/json',
      ...(body === undefined ? {} : { 'content-type': contentType }),
      ...(token === '' ? {} : { authorization: `Bearer ${token}` }),
    }
    return new Promise((resolve, reject) => {
      const outgoing = request(new URL(path, this.#server), { method, headers, agent: this.#agent }, resolve)
      outgoing.once('error', reject)
      outgoing.end(body === undefined ? undefined : typeof body === 'string' ? body : JSON.stringify(body))
    })
  }
}

function find<T extends { readonly name: string }>(entries: readonly T[], name: string): T {
  const found = entries.find(entry => entry.name === name)
  if (found === undefined) throw new Error(`the kubeconfig has no entry "${name}"`)
  return found
}

function readPem(data: string | undefined, file: string | undefined): Buffer | undefined {
  if (data !== undefined) return Buffer.from(data, 'base64')
  return file === undefined ? undefined : readFileSync(file)
}
