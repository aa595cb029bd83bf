import { createHash } from 'node:crypto'
import type { ServiceSummary } from '@waiter/protocol'
import { createSimpleEntitlements } from '@waiter/services'
import t, { type Test } from 'tap'
import { AccessLog } from '../src/access-log/access-log.ts'
import { exampleView, type StartedRouter, startTestRouter } from './support/started-router.ts'

const authentication = {
  authenticator: {
    kind: 'api-keys' as const,
    keys: ['alice', 'bob'].map(user => ({
      principal: user,
      sha256: createHash('sha256').update(`key of ${user}`).digest('hex'),
    })),
  },
  secrets: ['a secret of this test'],
  clusterName: 'waiter',
  cookie: { maxAgeSecs: 60, sameSite: 'lax' as const },
}
const as = (user: string): Record<string, string> => ({
  authorization: `Basic ${Buffer.from(`${user}:key of ${user}`).toString('base64')}`,
  accept: 'application/json',
})
/** Without it a request is one to Waiter's own API. */
const APP = { 'x-waiter-token': 'app' }

/** Alice's service, which everybody may use, in the state that the leader tells. */
async function start(
  t: Test,
  told: Partial<ServiceSummary>,
): Promise<StartedRouter & { readonly id: string; readonly log: string[] }> {
  const log: string[] = []
  const accessLog = new AccessLog({
    sink: {
      append: (bytes, length) => log.push(bytes.toString('latin1', 0, length)),
      stats: () => ({ path: '', writtenLines: 0, droppedLines: 0, queuedBytes: 0, failures: 0, problem: null }),
      close: async () => undefined,
    },
    nowMs: () => performance.now(),
    requestHeaders: [],
    responseHeaders: [],
    omittedFields: [],
  })
  const router = await startTestRouter(t, { authentication, entitlements: createSimpleEntitlements(), accessLog })
  const token = { cmd: 'serve', cpus: 1, mem: 1, version: '1', 'run-as-user': 'alice', 'permitted-user': '*' }
  const headers = as('alice')
  await router.call({ method: 'POST', path: '/token?token=app', headers, body: JSON.stringify(token) })
  const id = (await router.call({ path: '/service-id', headers: { ...headers, ...APP } })).text
  const view = exampleView(id)
  const summary = { ...view.summary, healthy: 0, ...told }
  router.link.services = [{ ...view, summary }]
  router.router.table.applyAssignment({
    isFull: false,
    upserts: [{ definition: view.definition, leases: [], summary }],
    removals: [],
  })
  return { ...router, id, log }
}

const problem = {
  key: 'bad-startup-command',
  message: 'Invalid startup command',
  details: { cause: 'The command exited with code 3.', advice: 'Read <it>.', 'exit-code': 3, stderr: ['a secret'] },
}

t.test('only users who manage a service see the output of its failed instances; others see the cause', async t => {
  const { call, json, id } = await start(t, { status: 'Failing', problem })
  for (const [user, stderr] of [
    ['alice', ['a secret']],
    ['bob', undefined],
  ] as const) {
    const headers = as(user)
    const { 'waiter-error': error } = await json({ path: '/', headers: { ...headers, ...APP } })
    const { 'ping-response': ping } = await json({ path: '/waiter-ping', headers: { ...headers, ...APP } })
    const app = await json({ path: `/apps/${id}`, headers })
    t.equal(error.message, 'Deployment error: Invalid startup command')
    for (const details of [error.details, ping.details, app['deployment-error-details']]) {
      t.match(details, { cause: 'The command exited with code 3.', 'exit-code': 3 }, user)
      t.strictSame(details.stderr, stderr, user)
    }
  }
  const page = await call({ path: '/', headers: { ...as('bob'), ...APP, accept: 'text/html' } })
  t.match(page.text, '<p>The command exited with code 3. Read &lt;it&gt;.</p>')
  const text = await call({ path: '/', headers: { ...as('bob'), ...APP, accept: 'text/plain' } })
  t.match(text.text, 'Invalid startup command\n  The command exited with code 3. Read <it>.\n')
})

t.test('status pages and queue timeouts explain why a service does not start', async t => {
  const known = { startProgress: 'GET /status on port 10169 answered 404.', startOutput: 'a secret' }
  const { json, id, log } = await start(t, { status: 'Starting', ...known })
  for (const [user, output] of [
    ['alice', 'a secret'],
    ['bob', undefined],
  ] as const) {
    const headers = as(user)
    const { 'waiter-error': error } = await json({
      path: '/',
      headers: { ...headers, ...APP, 'x-waiter-queue-timeout': '1' },
    })
    const app = await json({ path: `/apps/${id}`, headers })
    const { state } = await json({ path: `/state/${id}`, headers })
    for (const page of [error.details, app, state['responder-state']]) {
      t.equal(page['start-progress'], known.startProgress, user)
      t.equal(page['start-output'], output, user)
    }
  }
  const lines = log.map(line => JSON.parse(line)).filter(line => line['waiter-error-class'] === 'waiter.RequestTimeout')
  t.match(lines, [{ 'backend-failure': known.startProgress }, { 'backend-failure': known.startProgress }])
  t.notMatch(log.join(), 'a secret')
})
