// Follows the `Application` in its argument, and the `x-work` header of each request (see ../work.ts).
// It is plain JavaScript, because stripping types would lengthen its start.
// Like most applications, it finishes the work for a client that has left, unless it is sending or reading a body.
import { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { connectDatabase } from './database-client.mjs'
import { Places } from './places.mjs'

// Importing `node:http` would also load Node's WebSocket client.
const { Agent, createServer, get } = process.getBuiltinModule('node:http')

const PIECE_MS = 250
const EVENT = 'data: event\n\n'
const DOWNLOAD_PIECE = 'x'.repeat(512)

const { application, database: databaseAddress, censusFd, host, routers, tokens } = JSON.parse(process.argv[2])
const { refusal, warmUp, startCpuSeconds, startWaitSeconds = 0 } = application
const [workers, pool] = [new Places(application.workers), new Places(application.pool)]
const database = databaseAddress && connectDatabase(databaseAddress)
const agent = new Agent({ keepAlive: true })
let open = 0
let accepted = 0
let calls = 0
let sickness

const census = new Socket({ fd: censusFd }).on('error', () => process.exit(1))
census.on('data', kind => {
  sickness = String(kind)
})

const server = createServer({ requestTimeout: 0, keepAliveTimeout: 60_000 }, (request, response) => {
  const work = request.headers['x-work']
  if (work === undefined) void workers.hold(() => response.end('ok'))
  else if (sickness === 'fails') response.writeHead(500).end()
  else if (open >= (refusal?.beyond ?? Infinity)) response.writeHead(refusal.status).end()
  else if (sickness !== 'hangs') void serve(JSON.parse(work), request, response)
})
// A blocking worker does not notice that its client has left, so it keeps the connection.
server.httpAllowHalfOpen = application.workers !== undefined
// Node's own start is a part of the start's time.
await sleep(Math.max(0, startCpuSeconds + startWaitSeconds - process.uptime()) * 1_000)
server.listen({ port: Number(process.env.PORT), host, backlog: 4_096 }, () => census.write('ready'))

async function serve(work, request, response) {
  const { form, usesPool, rateLimit, isFailing } = work
  open += 1
  if (rateLimit !== undefined && (await database.count(rateLimit.key)) > rateLimit.perSecondMax)
    response.statusCode = 429
  else {
    const factor = warmUp !== undefined && accepted++ < warmUp.requests ? warmUp.factor : 1
    const run = () => perform(work, factor, request, response)
    if (isFailing) response.statusCode = 500
    if (form === 'stream') response.setHeader('content-type', 'text/event-stream')
    if (form === 'stream' || form === 'early-head') response.flushHeaders()
    await workers.hold(usesPool ? () => pool.hold(run) : run).catch(() => fail(response))
  }
  open -= 1
  response.end(form === undefined ? 'ok' : undefined)
}

async function perform({ form, cpuSeconds, waitSeconds, querySeconds, call }, factor, request, response) {
  if (cpuSeconds > 0) compute(cpuSeconds * factor)
  if (form === 'upload') await readBody(request)
  else if (form === 'stream') await sendPieces(response, EVENT, waitSeconds * factor)
  else if (form === 'download') await sendPieces(response, DOWNLOAD_PIECE, waitSeconds * factor)
  else if (waitSeconds > 0) await sleep(waitSeconds * factor * 1_000)
  if (querySeconds > 0) await database.query(querySeconds)
  if (call !== undefined) await callService(call)
}

function fail(response) {
  if (response.headersSent) response.destroy()
  else response.statusCode = 502
}

/** Computes for this much CPU time, however long the machine needs for that. */
function compute(seconds) {
  const before = process.cpuUsage()
  for (let used = 0; used < seconds * 1e6;) {
    const { user, system } = process.cpuUsage(before)
    used = user + system
  }
}

async function readBody(request) {
  if (!request.destroyed) await new Promise(resolve => request.on('close', resolve).resume())
}

async function sendPieces(response, piece, seconds) {
  const endMs = performance.now() + seconds * 1_000
  do {
    response.write(piece)
    await sleep(Math.max(0, Math.min(PIECE_MS, endMs - performance.now())))
  } while (performance.now() < endMs && !response.destroyed)
}

/** A caller waits for its call however long that takes. */
function callService({ to, waitSeconds }) {
  const headers = { host: tokens[to], 'x-work': JSON.stringify({ waitSeconds }) }
  return new Promise((resolve, reject) => {
    get({ ...routers[calls++ % routers.length], path: '/call', headers, agent }, answer => {
      answer.on('error', reject).resume()
      answer.on('end', answer.statusCode === 200 ? resolve : reject)
    }).on('error', reject)
  })
}
