// The use of versions and their pinned services, on two nodes with logins.
import { chmodSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, request, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { actAs, configureLogins, keyOf } from '../support/logins.ts'
import { manageToken } from '../support/tagged-token.ts'

t.setTimeout(240_000)
const waiter = await startWaiter({ args: ['--nodes', '2'], config: configureLogins('admin', ['billing', 'owner']) })
t.teardown(() => waiter.stop())
const owner = actAs('owner', waiter)
const COMMON = { owner: 'owner', 'run-as-user': 'owner', 'permitted-user': '*', 'keep-warm-secs': 600 }
const commandLine = createCommandLine('')
t.teardown(() => commandLine.remove())
const clusters = [{ name: 'test', url: waiter.url, auth: { type: 'bearer', bearer: { key: keyOf('owner') } } }]
chmodSync(join(commandLine.directory, commandLine.file('.waiter.json', { clusters })), 0o600)
const cli = (...args: string[]) => commandLine.runHere(args)

/** Calls through the second router. The tests ask the first one. */
async function call(name: string): Promise<string> {
  const headers = { authorization: `Bearer ${keyOf('billing')}`, 'x-waiter-token': name, 'user-agent': 'invoices/2' }
  const { status, text } = await request({ port: waiter.ports[1]!, path: '/', headers })
  return status === 200 ? text.split(' ')[0]! : String(status)
}

const until = (name: string, expected: string) =>
  eventually(async () => (await call(name)) === expected || undefined, `${name} to answer ${expected}`)

/** Returns the token's row as soon as it passes a test. */
// biome-ignore lint/suspicious/noExplicitAny: a wrong guess about the shape fails the test.
function untilRow(token: string, isWanted: (row: any) => unknown, viewer = owner) {
  return eventually(async () => {
    const [row] = (await viewer.api(`/overview?name=${token}`)).services
    return row !== undefined && isWanted(row) ? row : undefined
  }, `a change in the status of ${token}`)
}

async function openTagged(token: string, first: object = {}) {
  const managed = manageToken(owner, token, COMMON)
  await managed.write('one', first)
  await managed.tag('v1')
  await managed.write('two')
  await until(token, 'two')
  return managed
}

t.test('the status shows the callers of a version to its owner, and a change of its tag warns', async t => {
  const shop = await openTagged('shop')
  await shop.tag('unused')
  await until('shop---v1', 'one')
  const row = await untilRow('shop', ({ versions: [, old] }) => old.use.callers.length > 0 && old.instances > 0)
  const [latest, old] = row.versions
  const callers = [{ user: 'billing', address: '127.0.0.1', agent: 'invoices/2', 'last-request': String }]
  t.match(old, { version: 'one', tags: ['v1'], instances: 1, pinned: [{ state: 'running' }], use: { callers } })
  t.match(latest, { version: 'two', latest: true, instances: 1, use: { 'last-request': String } })
  t.strictSame(latest.use.callers, [], 'a request that names no version is not noted')
  t.match(row.reason, / All versions together have 2 healthy instances\. The pinned version v1 has 1 instance\.$/)
  const measure = async (query: string) => (await owner.api(`/history?${query}`)).totals.requests
  const [pinnedId, latestId] = [old.pinned[0]['service-id'], row['service-id']]
  const isSummed = async () => {
    const [all, pinned, own] = await Promise.all(
      ['token=shop', `service-id=${pinnedId}`, `service-id=${latestId}`].map(measure),
    )
    return (pinned > 0 && all >= pinned + own) || undefined
  }
  await eventually(isSummed, "the tag's requests in the token's history")
  t.strictSame(
    (await owner.api('/overview')).services.map(({ name }: { name: string }) => name),
    ['shop'],
  )
  const { stdout } = await commandLine.runHere(['status', 'shop'], { columns: 120 })
  t.match(
    stdout,
    /Version one \(\w{10}, tag v1\): 1 instance, last request .*\n.* billing at 127\.0\.0\.1, invoices\/2/,
  )
  t.match((await shop.history())[1].address.use, { callers })
  const { tags } = await owner.api('/token-tags?token=shop')
  t.strictSame(tags[0].address.use, { 'last-request': null, callers: [] })
  t.match(tags[1].address.use, { callers })
  for (const path of ['/overview?name=shop', '/token-versions?token=shop', '/token-tags?token=shop']) {
    const text = JSON.stringify(await actAs('billing', waiter).api(path))
    t.strictSame([text.includes('"use":{"last-request":"2'), text.includes('invoices/2')], [true, false], path)
  }

  t.strictSame((await shop.untag('unused')).warnings, [])
  t.match((await shop.tag('v1', { version: 'two' })).warnings, [/v1 is in use: .* from billing\. .* another version/])
  t.match((await shop.untag('v1')).warnings, [/v1 is in use: .* 404/])
})

t.test('a broken old version does not make its token fail', async t => {
  await openTagged('blog', { cmd: 'exit 3' })
  t.equal(await call('blog---v1'), '503')
  const row = await untilRow('blog', ({ versions: [, old] }) => old.pinned[0]?.state === 'failing')
  t.has(row, { state: 'running', 'needs-attention': false, instances: 1 })
  t.match(row.reason, / The pinned version v1 is failing\.$/)
  t.match(await cli('restart', 'blog', '--wait'), { code: 0, stdout: /blog runs on 1 new instance/ })
})

t.test('restart, kill, stop and delete of a token include its pinned services', async t => {
  await openTagged('wiki')
  const listPinned = async (): Promise<string[]> => {
    const services = await owner.api('/apps?token=wiki&include=healthy-instances')
    const pinned = services.find((service: object) => 'pinned-version' in service)
    return pinned?.instances['healthy-instances'].map(({ id }: { id: string }) => id) ?? []
  }
  await until('wiki---v1', 'one')
  const [before] = await listPinned()
  t.equal((await cli('restart', 'wiki')).code, 0)
  await eventually(async () => (await listPinned()).find(id => id !== before), 'a new instance of the version')

  t.equal((await cli('kill', 'wiki', '--force')).code, 0)
  t.strictSame(await owner.api('/apps?token=wiki'), [])

  await until('wiki---v1', 'one')
  t.match(await cli('delete', 'wiki'), { code: 1, stderr: /There is one service using token wiki/ })
  const files = await cli('logs', 'wiki', '--file', 'stdout')
  t.match(files.stderr, /nothing runs for wiki/, 'a pinned service does not stand for its token')
  t.equal((await cli('stop', 'wiki', 'Closed')).code, 0)
  t.strictSame(await owner.api('/apps?token=wiki'), [])
})
