import type { RequestHead } from '@waiter/proxy'

const BAD_REQUEST = 400
const NOT_FOUND = 404
const ENGINE_IO = /(?:^|&)EIO=/
const SESSION_ID = /(?:^|&)sid=/

/** Returns true for the answer that a Socket.IO or MCP server gives to a request of a session that it does not have. */
export function isUnknownSession(status: number, head: Pick<RequestHead, 'query' | 'has'>): boolean {
  if (status !== BAD_REQUEST && status !== NOT_FOUND) return false
  if (head.has('mcp-session-id')) return status === NOT_FOUND
  return status === BAD_REQUEST && head.query !== null && ENGINE_IO.test(head.query) && SESSION_ID.test(head.query)
}
