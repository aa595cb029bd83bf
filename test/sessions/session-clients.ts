/** The libraries' own clients. Like clients behind a load balancer, each spreads its requests over all routers. */
import { Agent } from 'node:http'
import { connect } from 'node:net'
import { Client } from '@modelcontextprotocol/sdk/client/index.js'
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js'
import type { Transport } from '@modelcontextprotocol/sdk/shared/transport.js'
import { io } from 'socket.io-client'

const CALL_MS_MAX = 60_000

/** Which instance answered, and how many calls of the session it has had. */
export interface Answer {
  readonly port: number
  readonly version: string
  readonly count: number
}

export interface Connection {
  call(): Promise<Answer>
  close(): Promise<void>
}

export interface Target {
  readonly token: string
  nextPort(): number
  /** Takes the errors that no call reports, such as a broken stream. */
  onError(error: unknown): void
}

export type Connect = (target: Target) => Promise<Connection>

export const connectMcp: Connect = async ({ token, nextPort, onError }) => {
  const transport = new StreamableHTTPClientTransport(new URL(`http://127.0.0.1:${nextPort()}/mcp`), {
    requestInit: { headers: { 'x-waiter-token': token } },
    fetch: (_url, init) => fetch(`http://127.0.0.1:${nextPort()}/mcp`, init),
  })
  const client = new Client({ name: 'test', version: '1' })
  client.onerror = onError
  await client.connect(transport as Transport, { timeout: CALL_MS_MAX })
  return {
    call: async () => {
      const { content } = await client.callTool({ name: 'count' }, undefined, { timeout: CALL_MS_MAX })
      return JSON.parse((content as { text: string }[])[0]!.text)
    },
    close: async () => {
      // The client reports the end of its own stream as an error.
      client.onerror = () => undefined
      await transport.terminateSession()
      await client.close()
    },
  }
}

export const connectSocketIo: Connect = async ({ token, nextPort, onError }) => {
  const agent = new Agent()
  agent.createConnection = () => connect(nextPort(), '127.0.0.1')
  const socket = io(`http://127.0.0.1:${nextPort()}`, {
    transports: ['polling'],
    withCredentials: true,
    extraHeaders: { 'x-waiter-token': token },
    // The types allow only the values that a browser takes.
    agent: agent as unknown as boolean,
    forceNew: true,
    reconnection: false,
    timeout: CALL_MS_MAX,
  })
  await new Promise<void>((resolve, reject) => socket.once('connect', resolve).once('connect_error', reject))
  socket.on('disconnect', (reason, details) =>
    onError(`${reason}: ${(details as { description?: unknown })?.description}`),
  )
  return {
    call: () => socket.timeout(CALL_MS_MAX).emitWithAck('count'),
    close: async () => void socket.off('disconnect').close(),
  }
}
