/** `backend.ts FILE START-MS`: starts slowly, sleeps for each request, and appends its `Life` to the file when it stops. */
import { appendFileSync } from 'node:fs'
import { createServer } from 'node:http'

export interface Life {
  readonly startedAtMs: number
  readonly readyAtMs: number | undefined
  readonly endedAtMs: number
}

const [file = '', startMs] = process.argv.slice(2)
let readyAtMs: number | undefined

const server = createServer((request, response) => {
  const receivedAtMs = Date.now()
  readyAtMs ??= receivedAtMs
  setTimeout(() => response.end(String(receivedAtMs)), Number(request.headers['x-work-ms'] ?? 0))
})
setTimeout(() => server.listen(Number(process.env.PORT), '127.0.0.1'), Math.max(0, Number(startMs) - performance.now()))

process.once('SIGTERM', () => {
  const life: Life = { startedAtMs: performance.timeOrigin, readyAtMs, endedAtMs: Date.now() }
  appendFileSync(file, `${JSON.stringify(life)}\n`)
  process.exit(0)
})
