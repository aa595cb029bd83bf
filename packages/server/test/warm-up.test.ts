import { Server } from 'node:net'
import { silentLogger } from '@waiter/base'
import { AccessLog } from '@waiter/router'
import { DEFAULT_EJECTION } from '@waiter/slots'
import { request } from '@waiter/testkit'
import t from 'tap'
import { warmUp } from '../src/router/warm-up.ts'
import { warmUpIfBusy } from '../src/router/warm-up-if-busy.ts'

function run(onLine: (line: string) => void, signal = new AbortController().signal): Promise<number> {
  const sink = {
    append: (bytes: Buffer, length: number) => onLine(bytes.toString('utf8', 0, length)),
    stats: () => ({ path: '', writtenLines: 0, droppedLines: 0, queuedBytes: 0, failures: 0, problem: null }),
    close: async () => undefined,
  }
  const accessLog = new AccessLog({ sink, nowMs: () => 0, requestHeaders: [], responseHeaders: [], omittedFields: [] })
  const cors = { policy: { kind: 'patterns', allowedOrigins: [] }, exposedHeaders: [], maxAgeSecs: 0 } as const
  return warmUp({ accessLog, cors, ejection: DEFAULT_EJECTION, trustedProxies: [] }, signal)
}

t.test('a warm-up forwards its own requests, refuses others, and closes its ports', async t => {
  const listened = t.capture(Server.prototype, 'listen', Server.prototype.listen)
  const servers = () => listened.calls.map(({ receiver }) => receiver as unknown as Server).filter(one => one.listening)
  const statuses: unknown[] = []
  let other: ReturnType<typeof request> | undefined
  const answered = await run(line => {
    statuses.push(JSON.parse(line).status)
    other ??= request({ port: (servers().at(-1)!.address() as { port: number }).port, path: '/settings' })
  })
  t.strictSame([answered, statuses.length, [...new Set(statuses)]], [2_000, 2_000, [200]])
  t.equal((await other)?.status, 404)
  t.equal(servers().length, 0)
})

t.test('a warm-up begins no round after its time is up', async t => {
  const timeUp = new AbortController()
  t.equal(await run(() => timeUp.abort(), timeUp.signal), 200)
})

t.test('only a busy router makes another warm up, and no failure stops the start', async t => {
  const parts = { askRates: async () => [null, 0, 500], warmUp: async () => 7, log: silentLogger }
  const fail = () => Promise.reject(new Error('It failed.'))
  t.equal(await warmUpIfBusy(parts), 7)
  for (const rates of [[], [null], [499, 499]])
    t.equal(await warmUpIfBusy({ ...parts, askRates: async () => rates }), undefined)
  t.equal(await warmUpIfBusy({ ...parts, askRates: fail }), undefined)
  t.equal(await warmUpIfBusy({ ...parts, warmUp: fail }), undefined)
})
