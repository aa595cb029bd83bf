import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { eventually } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { exampleView, type StartedRouter, startTestRouter } from './support/started-router.ts'

const APP = { 'x-waiter-token': 'app', accept: 'application/json' }

/** A router with one request that waits for an instance. */
async function startWaiting(t: Test): Promise<StartedRouter & { readonly answer: ReturnType<StartedRouter['call']> }> {
  const router = await startTestRouter(t)
  const body = JSON.stringify({ cmd: 'serve', cpus: 1, mem: 1, version: '1', 'run-as-user': 'alice' })
  await router.call({ method: 'POST', path: '/token?token=app', body })
  const answer = router.call({ path: '/', headers: APP })
  await eventually(() => router.link.needs.length > 0 || undefined, 'the request to wait')
  return { ...router, answer }
}

t.test('a stopping router tells queued requests to retry', async t => {
  const { router, answer } = await startWaiting(t)
  const stopped = router.stop(50)
  const { status, headers, text } = await answer
  t.equal(status, 503)
  t.equal(headers['retry-after'], '5')
  t.match(JSON.parse(text)['waiter-error'], {
    message: /^This Waiter is stopping, .*send it again\.$/,
    details: { code: 'WTR_STOPPING' },
  })
  await stopped
})

t.test('rejects queued requests immediately if there is no leader to start an instance', async t => {
  const { router, link, answer } = await startWaiting(t)
  link.leader = { ...link.leader, isConnected: false }
  const HOURS = 36_000_000
  const stopped = router.stop(HOURS)
  t.match(await answer, { status: 503, headers: { 'retry-after': '5' } })
  await stopped
})

t.test('a queued request may get an instance during the grace period', async t => {
  const backend = createServer((_request, response) => response.end('served'))
  await new Promise<void>(resolve => backend.listen(0, '127.0.0.1', resolve))
  t.teardown(() => backend.close())
  const { router, link, answer } = await startWaiting(t)
  const HOURS = 36_000_000
  const stopped = router.stop(HOURS)
  const { definition, summary } = exampleView(link.needs[0] ?? '')
  const { port } = backend.address() as AddressInfo
  const lease = { instanceId: 'i1', host: '127.0.0.1', port, extraPorts: [], slots: 1, startedAtMs: 1, expired: false }
  const upserts = [{ definition, leases: [{ ...lease, logDirectory: null }], summary }]
  router.table.applyAssignment({ isFull: false, upserts, removals: [] })
  t.match(await answer, { status: 200, text: 'served' })
  await stopped
})
