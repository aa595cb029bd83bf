// An instance of any of the four services. It writes to the journal when it listens, and which requests it gets.
import { openSync, readFileSync, writeSync } from 'node:fs'
import { createServer } from 'node:http'

const { name, workMs, workers, startMs, journal } = JSON.parse(readFileSync('service.json', 'utf8'))
const { HOST, PORT } = process.env
const file = openSync(journal, 'a')
const note = (kind, facts) => {
  const line = { kind, atMs: Date.now(), service: name, address: HOST, pid: process.pid, ...facts }
  writeSync(file, `${JSON.stringify(line)}\n`)
}

const inFlight = new Set()
const waiting = []
let busy = 0

function work() {
  while (busy < workers && waiting.length > 0) {
    const answer = waiting.shift()
    busy++
    setTimeout(() => {
      busy--
      answer()
      work()
    }, workMs)
  }
}

const server = createServer((request, response) => {
  request.resume()
  const id = /^\/work\?id=(\d+)$/.exec(request.url)?.[1]
  if (id === undefined) return void response.end()
  const visit = { id: Number(id), router: request.headers['x-router'], sinceMs: Date.now() }
  inFlight.add(visit)
  note('request', { id: visit.id, inFlight: [...inFlight] })
  waiting.push(() => {
    inFlight.delete(visit)
    response.end(id)
  })
  work()
})

setTimeout(() => server.listen(Number(PORT), HOST, () => note('listening')), startMs)
process.on('SIGTERM', () => {
  note('stopping')
  process.exit()
})
