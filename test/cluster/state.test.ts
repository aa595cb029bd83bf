// Data directories and single instances on the shared installation. `single-instance.test.ts` has the long run.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { OBJECT_API_VERSION, OBJECT_KIND } from '@waiter/services'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { ROOT } from '../../scripts/lib/install.mjs'
import { run } from '../support/namespaces/commands.ts'
import { apply, findWaiter, get, IMAGES, kubectl } from './fixture.ts'
import { askLedger, LEDGER, LedgerWriter } from './ledger.ts'

const TEST = { timeout: 300_000 }
const WAIT = { everyMs: 500, timeoutMs: 120_000 }
const NAMESPACE = process.env.WAITER_NAMESPACE ?? 'waiter'
const TEAM = NAMESPACE === 'waiter' ? 'team' : `${NAMESPACE}-team`
const SMALL = { image: IMAGES.shell, cpus: 0.01, mem: 128, 'single-instance': true }

t.setTimeout(TEST.timeout)
const waiter = await findWaiter(NAMESPACE)
const inTeam = (...args: string[]): Promise<string> => kubectl([`--namespace=${TEAM}`, ...args])

t.test('an object without root keeps a path through the deletion of its pod and of itself', TEST, async t => {
  const token = `ledger.${TEAM}`
  const write = async (WORD: string): Promise<void> => {
    const spec = {
      ...{ ...SMALL, cmd: 'exec node -e "$LEDGER"', 'data-directory': true, keep: ['/var/lib/ledger'] },
      env: { LEDGER, WORD, DB: '/var/lib/ledger/db' },
      'pod-template': { spec: { securityContext: { runAsUser: 1234, runAsGroup: 1234 } } },
    }
    await apply({
      apiVersion: OBJECT_API_VERSION,
      kind: OBJECT_KIND,
      metadata: { name: 'ledger', namespace: TEAM },
      spec,
    })
    await inTeam('wait', '--for=condition=Ready', 'waitertoken/ledger', '--timeout=120s')
  }
  await write('first')
  const writer = new LedgerWriter(waiter, token)
  t.teardown(async () => {
    await writer.stop()
    await inTeam('delete', 'waitertoken/ledger')
    await inTeam('delete', 'pvc', '--selector=waiter/object=ledger', '--wait=false')
  })
  await eventually(() => writer.acknowledged.length > 0 || undefined, 'a write', WAIT)
  await inTeam('delete', 'pod', '--selector=waiter/object=ledger')
  await askLedger(waiter, token)

  // Without the claim, a second pod of the token still gets no node.
  const [{ spec }] = (await get('pods', `--namespace=${TEAM}`, '--selector=waiter/object=ledger')).items
  const twin = { affinity: spec.affinity, containers: [{ name: 'app', image: IMAGES.pause }] }
  await apply({ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'ledger-twin', namespace: TEAM }, spec: twin })
  const readReason = async () => (await get(`--namespace=${TEAM}`, 'pod/ledger-twin')).status.conditions?.[0].message
  t.match(await eventually(readReason, 'the verdict of the kube-scheduler', WAIT), /anti-affinity/)
  await inTeam('delete', 'pod/ledger-twin')
  // Until here, the writes have kept the first pod from stopping as idle.
  await writer.stop()

  await inTeam('delete', 'waitertoken/ledger')
  await write('second')
  await eventually(async () => (await askLedger(waiter, token)).word === 'second' || undefined, 'the new object', WAIT)
  const { runs, faults } = await writer.audit()
  t.strictSame(faults, { lost: [], overlaps: [], failures: [] })
  t.ok(runs.length >= 3)
})

t.test('a deployed folder keeps a file beside its code, until its owner removes the data', TEST, async t => {
  const env = { WORD: 'first', DB: 'var/ledger.db' }
  const token = { cpus: 0.01, mem: 128, cmd: 'exec node ledger.js', keep: [env.DB], env }
  const folder = mkdtempSync(join(tmpdir(), 'waiter-state-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  const login = { http: { auth: { type: 'bearer', bearer: { key: waiter.key } } } }
  writeFileSync(join(folder, '.waiter.json'), JSON.stringify(login), { mode: 0o600 })
  mkdirSync(join(folder, 'kept'))
  writeFileSync(join(folder, 'kept/ledger.js'), LEDGER)
  writeFileSync(join(folder, 'kept/waiter-app.yaml'), JSON.stringify(token))
  const command = (...args: string[]): Promise<string> =>
    run(process.execPath, [join(ROOT, 'packages/cli/bin/waiter.mjs'), '--url', waiter.url, ...args], {
      cwd: folder,
    })
  await command('deploy', 'kept', '--name', 'kept')
  await askLedger(waiter, 'kept', '/entry', 'POST')
  await command('update', 'kept', '--env.WORD', 'second', '--wait')
  t.has(await askLedger(waiter, 'kept', '/all'), { word: 'second', entries: [{ path: '/entry' }] })

  const findClaims = async (): Promise<unknown[]> =>
    (await get('pvc', `--namespace=${NAMESPACE}-services`)).items.filter(
      ({ metadata }: { metadata: { name: string } }) => metadata.name.startsWith('waiter-data-kept-'),
    )
  await command('delete', 'kept', '--in-use')
  t.equal((await findClaims()).length, 1)
  await command('data', 'remove', 'kept')
  t.strictSame(await findClaims(), [])
})
