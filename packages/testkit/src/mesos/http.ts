import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'

export interface Credentials {
  readonly principal: string
  readonly secret: string
}

/** A handler throws this to send an error response. Mesos sends its errors as plain text. */
export class Refusal extends Error {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>

  constructor(status: number, text = '', headers: Record<string, string> = {}) {
    super(text)
    this.status = status
    this.headers = headers
  }
}

export interface Endpoint {
  readonly port: number
  readonly url: string
  /**
   * Takes the server down or up. While down, it resets all connections but keeps its port, so that no other test takes
   * it.
   */
  setDown(isDown: boolean): void
  close(): void
}

export async function listen(
  handle: (request: IncomingMessage, response: ServerResponse) => Promise<void>,
): Promise<Endpoint> {
  let isDown = false
  // Mesos never closes an idle connection.
  const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    handle(request, response).catch(error => {
      if (!(error instanceof Refusal)) throw error
      response.writeHead(error.status, { 'content-type': 'text/plain; charset=utf-8', ...error.headers })
      response.end(error.message)
    })
  })
  server.on('connection', socket => isDown && socket.resetAndDestroy())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  return {
    port,
    url: `http://127.0.0.1:${port}`,
    setDown: next => {
      isDown = next
      if (isDown) server.closeAllConnections()
    },
    close: () => server.close().closeAllConnections(),
  }
}

export function authenticate(request: IncomingMessage, credentials: Credentials | undefined): void {
  if (credentials === undefined) return
  const expected = Buffer.from(`${credentials.principal}:${credentials.secret}`).toString('base64')
  if (request.headers.authorization !== `Basic ${expected}`)
    throw new Refusal(401, '', { 'www-authenticate': 'Basic realm="mesos"' })
}

/** Reads the body of a v1 call. The content type must match exactly: Mesos refuses one with a charset. */
export async function readCall<T>(request: IncomingMessage): Promise<T> {
  if (request.method !== 'POST') throw new Refusal(405, "Expecting one of { 'POST' }", { allow: 'POST' })
  if (request.headers['content-type'] !== 'application/json')
    throw new Refusal(415, "Expecting 'Content-Type' of application/json or application/x-protobuf")
  try {
    return ((await json(request)) ?? {}) as T
  } catch (error) {
    throw new Refusal(400, `Failed to parse body into JSON: ${(error as Error).message}`)
  }
}

export function sendJson(response: ServerResponse, body: unknown): void {
  response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(body))
}
