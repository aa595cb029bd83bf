// Too long for CI, which runs tags.test.ts. The test runs a Waiter of its own, because it restarts it.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { long } from '../support/long-tests.ts'
import { startApiProxy } from './api-proxy.ts'
import { apply, createNamespace, grantIn, kubectl } from './fixture.ts'
import { applyVersion, listPods } from './tagged-object.ts'

const TIMEOUT_MS = 900_000
const WAIT = { everyMs: 1_000, timeoutMs: 300_000 }
const SETTINGS = { hosts: ['tagged.example.com'], 'idle-timeout-mins': 1 }
const [PINNED, NEWEST] = ['tagged---v1.example.com', 'tagged.example.com']

t.setTimeout(TIMEOUT_MS)

t.test(
  'a caller stays on v1 through ten updates, a sleep and a restart',
  { ...long(), timeout: TIMEOUT_MS },
  async t => {
    await using stack = new AsyncDisposableStack()
    const create = async (prefix: string): Promise<string> => stack.use(await createNamespace(prefix)).name
    const [services, team] = await Promise.all([create('tags-all'), create('tags')])
    await apply(
      { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'waiter', namespace: services } },
      ...[services, team].flatMap(namespace => grantIn(namespace, services)),
    )
    const { kubeconfig } = stack.use(await startApiProxy(services, 'waiter'))
    const dataDirectory = mkdtempSync(join(tmpdir(), 'waiter-tags-'))
    stack.defer(() => rmSync(dataDirectory, { recursive: true }))
    const kubernetes = { kubeconfig, namespace: services, 'object-namespaces': [team] }
    const options = { dataDirectory, config: { 'scheduler-config': { kind: 'kubernetes', kubernetes } } }
    let waiter = await startWaiter(options)
    stack.defer(() => waiter.stop())
    const call = async (host: string): Promise<string> => {
      const { status, text } = await waiter.request({ method: 'POST', headers: { host, 'user-agent': 'invoices/2' } })
      return `${status} ${text}`
    }

    t.match((await applyVersion(team, 1, SETTINGS)).tags, [{ name: 'v1', version: '1', url: `http://${PINNED}/` }])
    const answers = new Set([await call(PINNED)])
    const calls: Promise<unknown>[] = []
    const caller = setInterval(
      () =>
        calls.push(
          call(PINNED)
            .catch(String)
            .then(answer => answers.add(answer)),
        ),
      200,
    )
    stack.defer(() => clearInterval(caller))
    for (let version = 2; version <= 11; version++) {
      await applyVersion(team, version, SETTINGS)
      t.equal(await call(NEWEST), `200 secret ${version}`)
    }
    clearInterval(caller)
    await Promise.all(calls)
    t.strictSame([...answers], ['200 secret 1'], `${calls.length} requests`)
    const history: { version: string }[] = await waiter.api(`/token-versions?token=tagged.${team}`)
    t.equal(history.at(-1)?.version, '6', 'the history has lost the version')

    await eventually(async () => (await listPods(team)).length === 0 || undefined, 'all versions to sleep', WAIT)
    await waiter.stop()
    waiter = await startWaiter(options)
    const { tags } = await waiter.api(`/token-tags?token=tagged.${team}`)
    t.equal(tags[0].address.use.callers[0].agent, 'invoices/2')
    t.strictSame(await listPods(team), [])
    t.equal(await call(PINNED), '200 secret 1')
    t.strictSame(await listPods(team), [{ said: '1', account: 'tagged', isPinned: true }])
    t.equal(await call(NEWEST), '200 secret 11')

    await applyVersion(team, 11, { ...SETTINGS, tags: [] })
    await eventually(async () => (await call(PINNED)).startsWith('404 ') || undefined, 'the tag to end', WAIT)
    const hasPinned = async (): Promise<boolean> => (await listPods(team)).some(({ isPinned }) => isPinned)
    await eventually(async () => !(await hasPinned()) || undefined, "the version's pod to end", WAIT)
    await kubectl([`--namespace=${team}`, 'delete', 'waitertoken/tagged'])
  },
)
