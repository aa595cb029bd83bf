import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'
import type { ServiceDescription } from '@waiter/services'
import { eventually } from '@waiter/testkit'
import { WarpClock } from '@waiter/testkit/clock'
import { createExampleDefinition, SchedulerView } from '@waiter/testkit/scheduler-contract'
import t, { type Test } from 'tap'
import { isGrpcNotServing } from '../src/health/grpc-health.ts'
import { Inventory } from '../src/platform/inventory.ts'

type Answer = (stream: ServerHttp2Stream) => void

const HOST = '127.0.0.1'
const GRPC = { ':status': 200, 'content-type': 'application/grpc' }

function reply(
  message: readonly number[],
  { code = '0', type = 'application/grpc', isCompressed = false } = {},
): Answer {
  return stream => {
    stream.respond({ ':status': 200, 'content-type': type }, { waitForTrailers: true })
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': code }))
    stream.end(Buffer.from([Number(isCompressed), 0, 0, 0, message.length, ...message]))
  }
}
const SERVING = reply([8, 1])
const NOT_SERVING = reply([8, 2])
const UNIMPLEMENTED: Answer = stream => stream.respond({ ...GRPC, 'grpc-status': '12' }, { endStream: true })
const HANG_UP: Answer = stream => stream.session?.destroy()

/** Starts a server that refuses `GET` with 415, as gRPC servers do, and gives `answer` to any other request. */
async function serve(t: Test, answer: Answer) {
  const state = { answer, calls: [] as IncomingHttpHeaders[] }
  const server = createServer().on('stream', (stream, fields) => {
    stream.on('error', () => undefined).resume()
    if (fields[':method'] === 'GET') return stream.respond({ ':status': 415 }, { endStream: true })
    state.calls.push(fields)
    state.answer(stream)
  })
  await once(server.listen(0, HOST), 'listening')
  t.teardown(() => void server.close())
  return Object.assign(state, { port: (server.address() as AddressInfo).port })
}

/** Checks the server as an instance on a platform such as Kubernetes or Mesos. */
function check(t: Test, port: number, changes: ServiceDescription = {}) {
  const end = new AbortController()
  t.teardown(() => end.abort())
  const clock = new WarpClock()
  const inventory = new Inventory({ clock, signal: end.signal, passwordFor: () => 'password' })
  const { core, effective, id } = createExampleDefinition('s', 'true', { 'backend-proto': 'h2c', ...changes })
  inventory.setService({ definition: { id, core, effective, statusPage: 'missing' }, requested: 1 })
  inventory.endListing()
  const facts = { serviceId: 's', instanceId: 's.1', host: HOST, port, extraPorts: [], startedAtMs: 1, extra: {} }
  const instance = inventory.addRunning(facts, { onGivenUp: () => undefined })
  return { instance, clock, view: new SchedulerView(inventory) }
}

t.test('only a successful call with the status NOT_SERVING counts as such', async t => {
  const server = await serve(t, SERVING)
  const rows: readonly (readonly [string, Answer, boolean | undefined])[] = [
    ['NOT_SERVING', NOT_SERVING, true],
    ['NOT_SERVING with a further field', reply([8, 2, 16, 1]), true],
    ['SERVING', SERVING, false],
    ['UNKNOWN', reply([]), false],
    ['SERVICE_UNKNOWN', reply([8, 3]), false],
    ['no health service', UNIMPLEMENTED, false],
    ['an error after the message', reply([8, 2], { code: '13' }), false],
    ['a compressed message', reply([8, 2], { isCompressed: true }), false],
    ['no gRPC', reply([8, 2], { type: 'text/html' }), false],
    ['an HTTP error', stream => stream.respond({ ':status': 503 }, { endStream: true }), false],
    ['a body without an end', stream => [stream.respond(GRPC), stream.write(Buffer.alloc(5_000))], false],
    ['a reset', stream => stream.close(2), undefined],
    ['a closed connection', HANG_UP, undefined],
  ]
  const target = { hosts: [HOST], port: server.port, timeoutMs: 60_000, path: '', authority: 'localhost' }
  for (const [name, answer, expected] of rows) {
    server.answer = answer
    const signal = new AbortController().signal
    t.equal(await isGrpcNotServing({ ...target, proto: 'h2c', authorization: 'Basic x' }, signal), expected, name)
  }
  t.hasStrict(server.calls[0], { ':path': '/grpc.health.v1.Health/Check', te: 'trailers', authorization: 'Basic x' })
})

t.test('an instance is out of service from NOT_SERVING until another response', async t => {
  const server = await serve(t, NOT_SERVING)
  const { instance, view, clock } = check(t, server.port)
  const twoMoreCalls = async (): Promise<void> => {
    const wanted = server.calls.length + 2
    await eventually(() => server.calls.length >= wanted || undefined, 'two more checks')
  }
  await twoMoreCalls()
  const finding = { path: '/grpc.health.v1.Health/Check', port: server.port, status: 503, problem: null }
  t.strictSame([instance.record.state, instance.record.findings?.check], ['starting', finding])
  server.answer = HANG_UP
  await twoMoreCalls()
  t.equal(instance.record.state, 'starting')
  server.answer = SERVING
  await view.untilHealthy('s', 1)
  t.equal(instance.record.healthCheckStatus, 415, 'the leader must not learn that there is a status page')
  server.answer = NOT_SERVING
  clock.advance(10_000)
  await view.until('it is out of service', () => view.inState('s', 'unhealthy').length === 1)
})

t.test('a server without a health service is healthy', async t => {
  for (const answer of [UNIMPLEMENTED, HANG_UP]) {
    const server = await serve(t, answer)
    await check(t, server.port).view.untilHealthy('s', 1)
    t.equal(server.calls.length, 1)
  }
})

t.test('with health-check-grpc: false, the health service is not asked', async t => {
  const server = await serve(t, NOT_SERVING)
  await check(t, server.port, { 'health-check-grpc': false }).view.untilHealthy('s', 1)
  t.equal(server.calls.length, 0)
})
