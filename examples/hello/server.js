import { createServer } from 'node:http'
import { setTimeout as wait } from 'node:timers/promises'

const GREETING = 'Hello'

const server = createServer(async (request, response) => {
  if (request.url === '/status') return response.end('ok\n')
  // Each request takes half a second, so a few clients keep an instance busy.
  await wait(500)
  response.end(`${GREETING} from process ${process.pid}\n`)
})

server.listen(process.env.PORT ?? 3000, process.env.HOST)
