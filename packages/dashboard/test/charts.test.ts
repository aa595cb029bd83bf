import type { HistoryColumns, UsageHistory } from '@waiter/status'
import t from 'tap'
import type { Size } from '../src/messages.ts'
import { chartsOf, instanceTimeOf, withoutQuietStart } from '../src/page/history/charts.ts'
import { amount, memory, span, withUrl } from '../src/page/parts/format.ts'

/** Returns four steps of a minute, of which the last has lasted `lastSecs`. */
function historyOf(columns: Partial<HistoryColumns>, totals: object = {}, lastSecs = 30): UsageHistory {
  const withNulls = new Proxy(columns, { get: (known, name) => Reflect.get(known, name) ?? [null, null, null, null] })
  const [start, until] = [0, 180 + lastSecs].map(secs => new Date(secs * 1_000).toISOString())
  return { start, until, 'step-secs': 60, columns: withNulls, totals } as UsageHistory
}

function valuesOf(label: string, history: UsageHistory, sizes?: readonly Size[]) {
  return chartsOf(history, sizes)
    .flatMap(chart => chart.lines)
    .find(line => line.label === label)?.values
}

t.test('the rate of the incomplete step does not dip', async t => {
  const requests = [null, 0, 120, 60]
  t.strictSame(valuesOf('all', historyOf({ requests })), [null, 0, 120, 120])
  t.strictSame(valuesOf('all', historyOf({ requests }, {}, 1)), [null, 0, 120, null])
})

t.test('the legend of the requests has the unit of its title', async t => {
  const [, chart] = chartsOf(historyOf({ requests: [0, 100, 20, 60] }, { requests: 180 }))
  t.strictSame([chart?.lines[0]?.summary, chart?.caption], [120, 'highest; 180 in total'])
})

t.test('the plots begin shortly before the first deployment, request or instance', async t => {
  const hour = { start: new Date(0).toISOString(), until: new Date(3_600_000).toISOString(), 'step-secs': 10 }
  const fit = (firstInstance: number, ...deployedSecs: number[]) => {
    const quiet = Array.from({ length: 360 }, () => 0)
    const columns = { requests: quiet, waiting: quiet, instances: quiet.map((_, at) => Number(at >= firstInstance)) }
    const deployments = deployedSecs.map(secs => ({ time: new Date(secs * 1_000).toISOString() }))
    const fitted = withoutQuietStart({ ...hour, columns, deployments } as unknown as UsageHistory)
    return [Date.parse(fitted.start) / 1_000, fitted.columns.instances.length]
  }
  t.strictSame(fit(300), [2_990, 61])
  t.strictSame(fit(300, 2_005, 3_000), [1_990, 161])
  t.strictSame(fit(359), [3_470, 13], 'but cover at least two minutes')
  t.strictSame(
    [fit(0), fit(360)],
    [
      [0, 360],
      [0, 360],
    ],
    'and the whole hour if it was all busy, or all quiet',
  )
})

t.test('the first plot has the wait, also of a request that ends in a later step', async t => {
  const waits = (requests: number[], secs: number[]) =>
    chartsOf(historyOf({ requests, 'waiting-seconds': secs }))[0]?.lines[0]?.values
  t.strictSame(waits([0, 2, 10, 0], [10, 6, 0, 0]), [null, 8_000, 0, null])
  t.strictSame(waits([0, 0, 1, 1], [10, 0, 0, 1]), [null, null, 0, 1_000], 'but not of clients that have left')
  const cold = historyOf({ 'cold-starts': [0, 2, 0, 0], 'cold-start-seconds': [0, 5, 0, 0] })
  t.strictSame(valuesOf('cold starts', cold), [null, 2_500, null, null])
})

t.test('the plots of all services add up their instances', async t => {
  const history = historyOf({ 'instance-seconds': [0, 60, 180, 60], mem: [null, null, 100, 50] })
  t.strictSame(valuesOf('in use', history), [0, null, 300, 100])
})

t.test("the legend's mean is that of the period, and not the highest step", async t => {
  const lines = chartsOf(historyOf({ mem: [100, 100, 100, 500] }, { mem: 200 }), []).flatMap(chart => chart.lines)
  t.equal(lines.find(line => line.label === 'mean')?.summary, 200)
})

t.test('a command names the cluster of the page', async t => {
  t.equal(withUrl('waiter logs a', 'https://w.example'), 'waiter --url https://w.example logs a')
  t.equal(withUrl('waiter logs a', 'http://[::1]:9091'), "waiter --url 'http://[::1]:9091' logs a")
  t.equal(withUrl('kubectl get waiter a', 'https://w.example'), 'kubectl get waiter a')
})

t.test('the line of mem follows the versions, and is not guessed for forgotten ones', async t => {
  const sizes = [
    { sinceMs: 190_000, mem: 512, cpus: 1 },
    { sinceMs: 70_000, mem: 256, cpus: 1 },
  ]
  t.strictSame(valuesOf('mem', historyOf({ instances: [0, 1, 1, 1] }), sizes), [256, 256, 256, 512])
  t.strictSame(valuesOf('mem', historyOf({ instances: [1, 1, 1, 1] }), sizes), [null, 256, 256, 512])
})

t.test('instance time is compared over the recorded steps since the first instance', async t => {
  const history = historyOf({ 'instance-seconds': [0, 50, null, 10] }, { 'instance-seconds': 60, instances: 2 })
  t.strictSame(instanceTimeOf(history), { sinceMs: 60_000, spanSecs: 90, usedSecs: 60, peak: 2 })
  t.equal(instanceTimeOf(historyOf({ 'instance-seconds': [null, 0, 0, 0] })), undefined)
})

t.test('figures are rounded for reading', async t => {
  t.strictSame([null, 0, 0.0123, 2.55001, 9.99, 1_234.5].map(amount), ['–', '0', '0.012', '2.6', '10', '1,235'])
  t.strictSame([99_999, 599_428, 4_259_376].map(amount), ['99,999', '599K', '4.26M'])
  t.strictSame([1.26, 512, 1_536].map(memory), ['1.3 MiB', '512 MiB', '1.5 GiB'])
  t.strictSame([90, 600, 9_000].map(span), ['90 s', '10 min', '2.5 h'])
})
