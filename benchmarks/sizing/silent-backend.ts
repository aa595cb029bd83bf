/** Answers `/status` with the number of other requests that it has got, and never answers those. */
import { createServer } from 'node:http'

const LISTEN_BACKLOG = 4_096
let held = 0
createServer(({ url }, response) => {
  if (url === '/status') response.end(String(held))
  else held++
}).listen({ port: Number(process.env['PORT']), host: process.env['HOST'], backlog: LISTEN_BACKLOG })
