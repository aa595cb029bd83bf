import type { IncomingMessage, ServerResponse } from 'node:http'
import { createServer, type Server } from 'node:https'
import type { Socket } from 'node:net'
import type { Clock } from '@waiter/base'
import type { TestCertificate } from '../../certificates.ts'
import type { DeleteOptions } from '../deletion.ts'
import type { ObjectStore } from '../object-store.ts'
import type { KubeObject, Pod } from '../objects.ts'
import { PODS } from '../resources.ts'
import { notFound, StatusError } from '../status-error.ts'
import { type ApiRequest, Faults } from './faults.ts'
import { parsePath, type Target } from './parse-path.ts'
import { readBody } from './read-body.ts'
import { Reads } from './reads.ts'
import { renderObject } from './render.ts'
import { checkRight, Users, type Verb } from './users.ts'
import { Watches } from './watches.ts'
import { Writes } from './writes.ts'

/** A request that has received its response, or a watch that has begun. */
export interface AnsweredRequest extends ApiRequest {
  readonly status: number
}

const REQUEST_LOG_MAX = 10_000
/** How long an idle connection stays open. The value is that of the real Kubernetes API server. */
const IDLE_MS = 90_000

export interface ApiServerOptions {
  readonly store: ObjectStore
  readonly clock: Clock
  readonly certificate: TestCertificate
  /** Reads the output of a pod's container from its kubelet. */
  readonly readLog: (pod: Pod, query: URLSearchParams) => Promise<Buffer>
}

/** Serves the Kubernetes API for the objects in a store. */
export class ApiServer {
  readonly users: Users = new Users()
  readonly faults: Faults
  readonly watches: Watches
  /** A log of the most recent requests. */
  readonly requests: AnsweredRequest[] = []
  /** Called when a request has had its effect, before its response is sent. */
  onAnswer: ((request: AnsweredRequest) => void) | undefined
  readonly #options: ApiServerOptions
  readonly #reads: Reads
  readonly #writes: Writes
  #server: Server | undefined
  /** The open sockets, including the watches of a server that has shut down. */
  readonly #sockets = new Set<Socket>()

  constructor(options: ApiServerOptions) {
    const { store, clock } = options
    this.#options = options
    this.#reads = new Reads(store)
    this.#writes = new Writes(store, () => clock.wallMs())
    this.watches = new Watches(store, clock)
    this.faults = new Faults(this.watches)
  }

  async listen(host: string, port: number): Promise<void> {
    this.#forget()
    const server = createServer(this.#options.certificate, (request, response) => {
      if (!server.listening) response.destroy()
      else this.#answer(request, response).catch((error: unknown) => this.#fail(response, error))
    })
    server.keepAliveTimeout = IDLE_MS
    server.on('connection', (socket: Socket) => {
      this.#sockets.add(socket)
      socket.once('close', () => this.#sockets.delete(socket))
    })
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject)
      server.listen(port, host, resolve)
    })
    this.#server = server
  }

  /**
   * Simulates SIGTERM: refuses new requests at once, but leaves existing watches open without events, even after a
   * replacement API server has started.
   */
  shutDown(): void {
    this.#server?.close()
    this.watches.stallAll()
  }

  /** Simulates SIGKILL, which breaks every connection. */
  async kill(): Promise<void> {
    const server = this.#server
    if (server === undefined) return
    this.#server = undefined
    await new Promise<void>(resolve => {
      server.close(() => resolve())
      for (const socket of this.#sockets) socket.destroy()
    })
  }

  #forget(): void {
    this.#options.store.forgetHistory()
    this.#reads.forgetPages()
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = new URL(request.url ?? '/', 'http://kubernetes')
    const isWatch = url.searchParams.get('watch') === 'true' || url.searchParams.get('watch') === '1'
    const asked = { method: request.method ?? 'GET', url: request.url ?? '/', isWatch }
    this.#record(asked, response)
    if (this.faults.answer(asked, response)) return
    const user = this.users.identify(request.headers.authorization)
    const target = parsePath(url.pathname)
    if (target === undefined) {
      response.writeHead(404, { 'content-type': 'text/plain; charset=utf-8' }).end('404 page not found\n')
      return
    }
    checkRight(user, chooseVerb(asked, target), target)
    if (isWatch && request.method === 'GET') this.watches.open(target, url.searchParams, response)
    else await this.#serve(target, url.searchParams, request, response)
  }

  async #serve(target: Target, query: URLSearchParams, request: IncomingMessage, response: ServerResponse) {
    const { method } = request
    if (method === 'GET' && target.subresource === 'log') await this.#answerLog(target, query, response)
    else if (method === 'GET' && target.name !== '') reply(response, 200, this.#reads.get(target))
    else if (method === 'GET') reply(response, 200, this.#reads.list(target, query))
    else if (method === 'POST' && target.name === '') {
      checkJson(request)
      reply(response, 201, renderObject(this.#writes.create(target, (await readBody(request)) as KubeObject)))
    } else if (method === 'PUT' && target.name !== '') {
      checkJson(request)
      reply(response, 200, renderObject(this.#writes.replace(target, (await readBody(request)) as KubeObject)))
    } else if (method === 'PATCH' && target.name !== '') {
      const patch = await readBody(request)
      reply(response, 200, renderObject(this.#writes.patch(target, readContentType(request), patch)))
    } else if (method === 'DELETE' && target.name !== '') {
      const options = ((await readBody(request)) ?? {}) as DeleteOptions
      reply(response, 200, this.#delete(target, options))
    } else
      throw new StatusError(405, 'MethodNotAllowed', 'the server does not allow this method on the requested resource')
  }

  /** Deletes an object. Returns the object if it still exists, or a `Status` if it is gone. */
  #delete(target: Target, options: DeleteOptions): string {
    const { found, left } = this.#writes.delete(target, options)
    if (left !== undefined) return renderObject(left)
    if (target.resource === PODS) return renderObject(found)
    const { plural, group } = target.resource
    const details = { name: target.name, ...(group === '' ? {} : { group }), kind: plural, uid: found.metadata.uid }
    return JSON.stringify({ kind: 'Status', apiVersion: 'v1', metadata: {}, status: 'Success', details })
  }

  async #answerLog({ namespace, name }: Target, query: URLSearchParams, response: ServerResponse): Promise<void> {
    const pod = this.#options.store.get<Pod>(PODS, namespace, name)
    if (pod === undefined) throw notFound(PODS, name)
    const text = await this.#options.readLog(pod, query)
    response.writeHead(200, { 'content-type': 'text/plain' }).end(text)
  }

  #record(asked: ApiRequest, response: ServerResponse): void {
    const writeHead = response.writeHead.bind(response)
    response.writeHead = ((status: number, ...rest: []) => {
      this.requests.push({ ...asked, status })
      if (this.requests.length > REQUEST_LOG_MAX) this.requests.splice(0, REQUEST_LOG_MAX / 2)
      this.onAnswer?.({ ...asked, status })
      return writeHead(status, ...rest)
    }) as typeof response.writeHead
  }

  #fail(response: ServerResponse, error: unknown): void {
    if (response.headersSent) {
      response.destroy()
      return
    }
    if (error instanceof StatusError) {
      reply(response, error.status.code, JSON.stringify(error.status))
      return
    }
    const { stack } = error as Error
    const body = { kind: 'Status', apiVersion: 'v1', metadata: {}, status: 'Failure', message: stack, code: 500 }
    reply(response, 500, JSON.stringify(body))
  }
}

function chooseVerb({ method, isWatch }: ApiRequest, { name }: Target): Verb {
  if (method === 'POST') return 'create'
  if (method === 'PUT') return 'update'
  if (method === 'PATCH') return 'patch'
  if (method === 'DELETE') return 'delete'
  if (isWatch) return 'watch'
  return name === '' ? 'list' : 'get'
}

function reply(response: ServerResponse, status: number, body: string): void {
  response
    .writeHead(status, { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) })
    .end(body)
}

function readContentType({ headers }: IncomingMessage): string {
  return (headers['content-type'] ?? '').split(';')[0] as string
}

function checkJson(request: IncomingMessage): void {
  const contentType = readContentType(request)
  if (contentType === '' || contentType === 'application/json') return
  const message = `the body of the request was in an unknown format - accepted media types include: application/json, application/yaml, application/vnd.kubernetes.protobuf, application/cbor`
  throw new StatusError(415, 'UnsupportedMediaType', message)
}
