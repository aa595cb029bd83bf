/**
 * Answers with its process id, its address and the cookies that it got. `/open` names a new session in `x-session`, and
 * `/fail` answers 503. `/hold` is answered only after `/release`, and `/holds` counts the held requests.
 */
import { randomUUID } from 'node:crypto'
import { createServer, type ServerResponse } from 'node:http'
import { WebSocketServer } from 'ws'

const address = { host: process.env.HOST, port: Number(process.env.PORT) }
const held: ServerResponse[] = []
const server = createServer(({ url, headers }, response) => {
  const answer = JSON.stringify({ pid: process.pid, address, version: process.env.VERSION, cookie: headers.cookie })
  if (url === '/release') for (const one of held.splice(0)) one.end(answer)
  if (url === '/open') response.setHeader('x-session', `opened-${randomUUID()}`)
  if (url === '/fail') response.statusCode = 503
  if (url === '/hold') held.push(response)
  else response.end(url === '/holds' ? String(held.length) : answer)
}).listen(address)
new WebSocketServer({ server }).on('connection', socket => socket.send(String(process.pid)))
