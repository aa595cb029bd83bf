/** The MCP SDK's HTTP server with sessions in memory. Its one tool counts the calls of the session. */
import { randomUUID } from 'node:crypto'
import { createServer } from 'node:http'
import { McpServer } from '@modelcontextprotocol/sdk/server/mcp.js'
import { StreamableHTTPServerTransport } from '@modelcontextprotocol/sdk/server/streamableHttp.js'
import type { Transport } from '@modelcontextprotocol/sdk/shared/transport.js'

const port = Number(process.env.PORT)
const sessions = new Map<string, StreamableHTTPServerTransport>()

async function createSession(): Promise<StreamableHTTPServerTransport> {
  const transport: StreamableHTTPServerTransport = new StreamableHTTPServerTransport({
    sessionIdGenerator: randomUUID,
    onsessioninitialized: id => void sessions.set(id, transport),
    onsessionclosed: id => void sessions.delete(id),
  })
  const server = new McpServer({ name: 'counter', version: '1' })
  let count = 0
  server.registerTool('count', {}, () => ({
    content: [{ type: 'text', text: JSON.stringify({ port, version: process.env.VERSION, count: ++count }) }],
  }))
  await server.connect(transport as Transport)
  return transport
}

createServer(async (request, response) => {
  if (request.url !== '/mcp') return void response.end()
  const id = request.headers['mcp-session-id']
  const transport = id === undefined ? await createSession() : sessions.get(String(id))
  if (transport === undefined) response.writeHead(404).end('Session not found')
  else await transport.handleRequest(request, response)
}).listen(port, process.env.HOST)
