/** The arithmetic and the order of `npm run bench -- knative`. */
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import t from 'tap'
import { withElections } from '../../benchmarks/knative/bench.ts'
import { sumPodUse } from '../../benchmarks/knative/pod-seconds.ts'
import { Pods } from '../../benchmarks/knative/pods.ts'
import { measureRows, type RowPlan } from '../../benchmarks/knative/rows.ts'
import type { System } from '../../benchmarks/knative/system.ts'
import { send } from '../../benchmarks/knative/traffic.ts'
import { type Row, takeTurns } from '../../benchmarks/knative/turns.ts'

void t.test('pod-seconds cover only the window, and count terminating pods separately', async t => {
  const lives = [
    { createdMs: 0, deletedMs: 4_000, goneMs: 9_000 },
    { createdMs: 3_000, deletedMs: 5_000, goneMs: 6_000 },
    { createdMs: 5_000, deletedMs: Infinity, goneMs: Infinity },
  ]
  const cases = [
    [0, 10_000, { podSeconds: 11, terminatingSeconds: 6, starts: 3, peakPods: 2 }],
    [4_500, 7_000, { podSeconds: 2.5, terminatingSeconds: 3.5, starts: 1, peakPods: 1 }],
    [20_000, 21_000, { podSeconds: 1, terminatingSeconds: 0, starts: 0, peakPods: 1 }],
  ] as const
  for (const [fromMs, toMs, use] of cases) t.strictSame(sumPodUse(lives, fromMs, toMs), use)
  t.strictSame(sumPodUse([], 0, 1_000), { podSeconds: 0, terminatingSeconds: 0, starts: 0, peakPods: 0 })
})

void t.test('all existing pods are known as soon as one is, however slowly the watch brings them', async t => {
  const items = ['a', 'b', 'c'].map(name => ({
    metadata: { name, uid: name, namespace: 'waiter' },
    status: { phase: 'Running' },
  }))
  const watched: string[] = []
  const pods = new Pods({
    call: async () => ({ status: 200, body: { items, metadata: { resourceVersion: '7' } } }),
    async *watch(path: string) {
      watched.push(path)
      yield { type: 'MODIFIED', object: items[0] }
      await new Promise(() => undefined)
    },
  } as never)
  await pods.until('a pod', () => pods.runningIn('waiter').length > 0)
  t.equal(pods.runningIn('waiter').length, 3)
  t.strictSame(watched, ['/api/v1/pods?watch=true&resourceVersion=7'])
})

void t.test('turns alternate, figures are medians, and the errors of one bad round stay visible', async t => {
  const order: string[] = []
  const row = await takeTurns([{ label: 'a' }, { label: 'b' }], 3, async ({ label }, round) => ({
    ms: order.push(label) ** 2,
    errors: label === 'b' && round === 2 ? 7 : 0,
  }))
  t.equal(order.join(''), 'abbaab')
  t.strictSame(row, { a: { ms: 16, errors: 0 }, b: { ms: 9, errors: 7 } })
})

void t.test('a row gets the elections that were held during it', async t => {
  let term = 4
  const system = { readTerm: async () => term } as System
  const row = await withElections({ label: 'waiter', system, settings: {} }, async () => {
    term += 2
    return { waiter: { ms: 1 }, knative: { ms: 2 } }
  })
  t.strictSame(row, { waiter: { ms: 1, elections: 2 }, knative: { ms: 2 } })
})

void t.test('a row that fails or hangs is reported, stopped and cleaned up before the next one runs', async t => {
  const events: string[] = []
  const plan = (name: string, prepare: () => () => Promise<Row>): RowPlan => ({
    name,
    limitMs: 1,
    async prepare(signal) {
      signal.addEventListener('abort', () => events.push(`stop ${name}`))
      return prepare()
    },
    cleanUp: async () => void events.push(`clean ${name}`),
  })
  const plans = [
    plan('a', () => () => Promise.reject(new Error('no pod', { cause: new Error('refused') }))),
    plan('b', () => () => new Promise(() => undefined)),
    plan('c', () => {
      throw new Error('no Revision')
    }),
    plan('d', () => async () => ({ waiter: { ms: 1 } })),
  ]
  await measureRows(
    plans,
    async () => void events.push('settle'),
    (name, result) => events.push(`${name} ${JSON.stringify(result)}`),
  )
  t.strictSame(events, [
    ...['stop c', 'c {"error":"no Revision"}', 'clean c', 'settle'],
    ...['stop a', 'a {"error":"no pod: refused"}', 'clean a'],
    ...['stop b', 'b {"error":"waited 1 ms in vain for the end of b"}', 'clean b'],
    ...['stop d', 'd {"waiter":{"ms":1}}', 'clean d'],
  ])
})

void t.test('requests to a silent system fail in time, or end with their row', async t => {
  const server = createServer(socket => socket.on('error', () => undefined).resume()).listen(0, '127.0.0.1')
  t.teardown(() => void server.close())
  await once(server, 'listening')
  const target = { address: '127.0.0.1', port: (server.address() as AddressInfo).port, host: 'silent' }
  const arrivals = [{ atMs: 0, workMs: 0 }]
  const abort = new AbortController()
  t.strictSame(await send(target, arrivals, abort.signal, 1), { latenciesMs: [], waitsMs: [], errors: 1 })
  server.once('connection', () => abort.abort())
  await t.rejects(send(target, arrivals, abort.signal), { name: 'AbortError' })
})
