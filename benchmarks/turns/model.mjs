// A service with a slow start: `model.mjs START_MS EVENTS_FILE`. A request for `/N` takes N milliseconds.
import { appendFileSync } from 'node:fs'
import { createServer } from 'node:http'

const [startMs, eventsFile] = process.argv.slice(2)
appendFileSync(eventsFile, 'start\n')
process.on('SIGTERM', () => {
  appendFileSync(eventsFile, 'stop\n')
  process.exit(0)
})
const server = createServer((request, response) =>
  setTimeout(() => response.end('ok'), Number(request.url.slice(1)) || 0),
)
setTimeout(() => server.listen(process.env.PORT), Number(startMs))
