import { hash } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { eventually, kitchenCommand, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { type OtlpSpan, readLogRecords, readSpans } from '../support/otlp.ts'
import { missing, runProgram } from '../support/programs.ts'
import { describeService } from '../support/services.ts'

const TRACE_ID = '0af7651916cd43dd8448eb211c80319c'
const PARENT_ID = 'b7ad6b7169203331'
const LOGIN = { authorization: 'Bearer key' }
const skip = missing('promtool')

const spans: OtlpSpan[] = []
const records: ReturnType<typeof readLogRecords> = []
const collector = createServer(async (request, response) => {
  const body = await buffer(request).catch(() => Buffer.alloc(0))
  if (request.url === '/v1/traces' && request.headers['x-key'] === 'of-the-collector') spans.push(...readSpans(body))
  if (request.url === '/v1/logs') records.push(...readLogRecords(body))
  response.end()
}).listen(0, '127.0.0.1')
await once(collector, 'listening')
const endpoint = { 'otlp-endpoint': `http://127.0.0.1:${(collector.address() as AddressInfo).port}` }
const waiter = await startWaiter({
  config: {
    'authenticator-config': {
      kind: 'api-keys',
      'public-metrics': true,
      'api-keys': { keys: [{ user: userInfo().username, sha256: hash('sha256', 'key') }] },
    },
    tracing: { ...endpoint, 'otlp-headers': { 'x-key': 'of-the-collector' } },
    'instance-logs': { ...endpoint, journal: true },
  },
})
t.teardown(async () => {
  await waiter.stop()
  collector.close()
})
for (const [token, cmd] of [
  ['shop', `echo 100%s open; ${kitchenCommand()}`],
  ['broken', 'exit 3'],
] as const) {
  const body = JSON.stringify(describeService(cmd, { name: 'app', version: 'v"1' }))
  await waiter.request({ method: 'POST', path: `/token?token=${token}`, headers: LOGIN, body })
}

const ask = (cid: string, headers: Record<string, string>) =>
  waiter.request({
    path: '/request-info?secret=1',
    headers: { ...LOGIN, 'x-waiter-token': 'shop', 'x-cid': cid, ...headers },
  })
const scrape = async (headers: Record<string, string> = LOGIN): Promise<string> =>
  (await waiter.request({ path: '/metrics?format=prometheus', headers })).text
const waitForMetric = (series: RegExp): Promise<string> =>
  eventually(async () => series.exec(await scrape())?.input, `the metric ${series}`)

/** The span of the request is exported after those of its phases. */
async function waitForTrace(cid: string): Promise<{ request: OtlpSpan; phases: OtlpSpan[] }> {
  const find = () => spans.find(({ name, attributes }) => attributes['x-cid'] === cid && name.startsWith('GET'))
  const request = await eventually(find, `the trace of ${cid}`)
  return { request, phases: spans.filter(span => span.parentId === request.spanId && span.attributes['x-cid'] === cid) }
}

t.test("a cold start continues the client's trace, and the instance continues Waiter's", async t => {
  const answer = await ask('cold', { traceparent: `00-${TRACE_ID}-${PARENT_ID}-01`, tracestate: 'a=b' })
  const { request, phases } = await waitForTrace('cold')
  t.has(request, {
    name: 'GET shop',
    traceId: TRACE_ID,
    parentId: PARENT_ID,
    attributes: { 'url.scheme': 'http', 'url.path': '/request-info', 'url.query': 'REDACTED' },
  })
  t.strictSame(
    phases.map(({ name }) => name),
    ['queue', 'start', 'connect', 'response'],
  )
  t.ok(phases.every(({ fromNs, toNs }) => request.fromNs <= fromNs && fromNs <= toNs && toNs <= request.toNs))
  t.has(JSON.parse(answer.text).headers, { traceparent: `00-${TRACE_ID}-${request.spanId}-01`, tracestate: 'a=b' })
})

t.test('the client decides about sampling, and a malformed header begins a new trace', async t => {
  const unsampled = await ask('unsampled', { traceparent: `00-${TRACE_ID}-${PARENT_ID}-00` })
  t.match(JSON.parse(unsampled.text).headers.traceparent, new RegExp(`^00-${TRACE_ID}-\\w{16}-00$`))
  const restarted = await ask('new', { traceparent: 'nonsense', tracestate: 'a=b' })
  t.equal(JSON.parse(restarted.text).headers.tracestate, undefined)
  t.equal((await waitForTrace('new')).request.parentId, '')
  t.notOk(spans.some(({ attributes }) => attributes['x-cid'] === 'unsampled'))
})

t.test("a call to the URL of an async request keeps the client's trace headers", async t => {
  const script = `require('node:http').createServer(({ method, headersDistinct }, response) =>
    response.writeHead(method === 'POST' ? 202 : 200, { location: '/job' }).end(JSON.stringify(headersDistinct)),
  ).listen($PORT0, '127.0.0.1')`
  const body = JSON.stringify(describeService(`exec ${process.execPath} -e "${script}"`, { name: 'jobs' }))
  await waiter.request({ method: 'POST', path: '/token?token=jobs', headers: LOGIN, body })
  const accepted = await waiter.request({ method: 'POST', path: '/', headers: { ...LOGIN, 'x-waiter-token': 'jobs' } })
  const path = accepted.headers.location ?? ''
  t.match(path, /^\/waiter-async\//)
  const traceparent = `00-${TRACE_ID}-${PARENT_ID}-01`
  const status = await waiter.request({ path, headers: { ...LOGIN, traceparent, tracestate: 'a=b' } })
  const received = JSON.parse(status.text)
  t.strictSame([received.traceparent, received.tracestate], [[traceparent], ['a=b']])
})

t.test('an unknown method is _OTHER, and does not name a span', async t => {
  await waiter.request({ method: 'PURGE', path: '/', headers: { ...LOGIN, 'x-waiter-token': 'shop' } })
  const span = await eventually(() => spans.find(({ name }) => name === 'HTTP shop'), 'the span of PURGE')
  t.hasStrict(span.attributes, { 'http.request.method': '_OTHER', 'http.request.method_original': 'PURGE' })
})

t.test('a failed start is an error of its trace', async t => {
  t.equal((await ask('failed', { 'x-waiter-token': 'broken' })).status, 503)
  t.equal((await waitForTrace('failed')).request.attributes['error.type'], 'bad-startup-command')
})

t.test("output goes to the collector and to Waiter's log", async t => {
  const find = () => records.find(({ body }) => body === '100%s open')
  await eventually(() => waiter.log().includes('"msg":"100%s open"') || undefined, 'the line in the log')
  const { attributes } = await eventually(find, 'the line at the collector')
  t.has(attributes, { 'log.iostream': 'stdout', 'waiter.service.name': 'app' })
  t.notMatch((await waiter.request({ path: '/settings', headers: LOGIN })).text, 'of-the-collector')
})

t.test('metrics count starts and failures, and name tokens only to users', async t => {
  const wanted = [
    /^waiter_service_info\{.*token="shop",name="app",version="v\\"1"\} 1$/m,
    /^waiter_service_tokens\{.*token="shop"\} 1$/m,
    /^waiter_responses_total\{.*status="502"\} 0$/m,
    /^waiter_instance_starts_total\{.*reason="first"\} 1$/m,
    /^waiter_instance_failures_total\{.*reason="start-failed"\} [1-9]/m,
    /^waiter_instance_start_seconds_count\{.*\} 1$/m,
    /^waiter_errors_total\{.*code="bad-startup-command"\} 1$/m,
    /^waiter_control_leader\{node="node-1"\} 1$/m,
    /^waiter_control_disk_sync_seconds_count [1-9]/m,
    /^waiter_control_event_loop_delay_seconds_count [1-9]/m,
    /^waiter_member_up\{.*\} 1$/m,
    /^waiter_host_up\{.*\} 1$/m,
  ]
  for (const series of wanted) await waitForMetric(series)
  t.notMatch(await scrape(), /^waiter_instance_failures_total.* 0$/m, 'a sleeping service has no series of zeros')
  for (const headers of [{}, { authorization: 'Bearer wrong' }]) {
    const page = await scrape(headers)
    t.match(page, /^waiter_requests_total/m)
    t.notMatch(page, /shop|waiter_service_info/)
  }
})

t.test('promtool accepts the metrics, the alerts and the queries of the dashboards', { skip }, async t => {
  const promtool = async (args: readonly string[], input?: string): Promise<void> => {
    const { code, stdout, stderr } = await runProgram('promtool', args, input)
    t.equal(code, 0, `promtool ${args.join(' ')}`, { stdout, stderr })
  }
  const read = (name: string): string => readFileSync(`deploy/grafana/${name}`, 'utf8')
  const page = await waitForMetric(/^waiter_host_up/m)
  await promtool(['check', 'metrics'], page)
  await promtool(['test', 'rules', 'deploy/grafana/alerts.test.yaml'])
  const rules = ['services.json', 'cluster.json']
    .flatMap(name => JSON.parse(read(name)).panels)
    .flatMap(({ targets }) => targets)
    .map(({ expr }, index) => ({ record: `query_${index}`, expr: expr.replaceAll('$__rate_interval', '1m') }))
  const queries = JSON.stringify({ groups: [{ name: 'dashboards', rules }] })
  await promtool(['check', 'rules', join(t.testdir({ queries }), 'queries')])
  // The metrics of certificates, platforms, workers and full disks need another configuration, so alerts.test.ts checks them.
  const exported = new Set(page.match(/^waiter_\w+/gm))
  t.strictSame(
    (queries + read('alerts.yaml'))
      .match(/waiter_\w+/g)
      ?.filter(name => !exported.has(name) && !/certificate|platform|workers|disk_used/.test(name)),
    [],
    'they use only metrics that exist',
  )
})
