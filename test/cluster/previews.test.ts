/** Follows "Choose namespaces by a label" with the installed Waiter, and runs an internal service there. */
import { readFileSync } from 'node:fs'
import { OBJECT_API_VERSION, OBJECT_KIND } from '@waiter/services'
import { eventually, request } from '@waiter/testkit'
import t from 'tap'
import { run } from '../support/namespaces/commands.ts'
import { TEST_MS_MAX } from '../support/time-limit.ts'
import { apply, findWaiter, IMAGES, kubectl } from './fixture.ts'

const WAIT = { everyMs: 500, timeoutMs: 90_000 }
const NAMESPACE = 'pr-7'
const TOKEN = `ledger.${NAMESPACE}`
const SERVER = `exec node -e 'http.createServer((_, response) => response.end("books")).listen(8080); process.on("SIGTERM", process.exit)'`

t.setTimeout(TEST_MS_MAX)
t.teardown(() => kubectl(['delete', 'namespace', NAMESPACE, '--ignore-not-found', '--wait=false']))
const { url, key } = await findWaiter()
const callApi = (path: string, init: RequestInit = {}): Promise<Response> =>
  fetch(url + path, { ...init, headers: { authorization: `Bearer ${key}` } })

t.test(
  'a preview with an internal service comes and goes without a helm upgrade',
  { timeout: TEST_MS_MAX },
  async t => {
    const manual = readFileSync('docs/reference/kubernetes-objects.md', 'utf8')
    await run('bash', ['-ec', /^kubectl create namespace pr-7\n[^`]+/m.exec(manual)?.[0] ?? 'false'])
    const spec = { image: IMAGES.shell, cmd: SERVER, cpus: 0.01, mem: 128, internal: true, authentication: 'disabled' }
    await apply({
      apiVersion: OBJECT_API_VERSION,
      kind: OBJECT_KIND,
      metadata: { name: 'ledger', namespace: NAMESPACE },
      spec,
    })
    await kubectl(['wait', `--namespace=${NAMESPACE}`, '--for=condition=Ready', 'waitertoken/ledger', '--timeout=90s'])
    const host = `${TOKEN}.svc.cluster.local`
    const answer = await eventually(() => fetch(`http://${host}/`), 'the DNS name', WAIT)
    t.equal(await answer.text(), 'books')

    const outside = { host: new URL(url).hostname, port: 80 }
    for (const headers of [{ host }, { 'x-waiter-token': TOKEN }])
      t.equal(
        (await request({ ...outside, headers })).status,
        404,
        `the Service of the Ingress: ${Object.keys(headers)}`,
      )
    const taken = await callApi(`/token?token=payments.${NAMESPACE}`, { method: 'POST', body: '{"cmd": "x"}' })
    t.match(await taken.text(), `belongs to the Kubernetes namespace ${NAMESPACE}`)

    await kubectl(['delete', 'namespace', NAMESPACE, '--wait=false'])
    const isGone = async () => (await callApi(`/token?token=${TOKEN}`)).status === 404 || undefined
    await t.resolves(eventually(isGone, 'the token to go', WAIT))
  },
)
