import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { silentLogger } from '@waiter/base'
import { createMemoryStore } from '@waiter/store'
import { eventually } from '@waiter/testkit'
import { VirtualClock } from '@waiter/testkit/clock'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t, { type Test } from 'tap'
import { DataRecords } from '../src/data/data-records.ts'
import { HostData } from '../src/data/host-data.ts'
import { seal } from '../src/data/sealed-directory.ts'

const env = { WAITER_CONFIG_TOKEN: 'shop', WAITER_PRIVATE_OWNER: 'alice' }
const KEEPS = { image: 'shop', keep: ['/data'] }
const claim = { token: 'shop', owner: 'alice', user: 'alice' }

async function openHost(t: Test) {
  const [store, root] = [createMemoryStore(), t.testdir()]
  await store.compareAndSet('tokens/shop', 0, JSON.stringify({ owner: 'alice', 'data-directory': true }))
  const records = new DataRecords(store, silentLogger)
  const folder = join(root, 'app-data')
  const host = new HostData({ hostId: 'a', folder, records, clock: new VirtualClock(), log: silentLogger })
  t.teardown(() => {
    host.stop()
    records.stop()
  })
  const leader = await records.openForLeader(1)
  const start = async (user = 'alice', identity = null, more = {}) => {
    const definition = createExampleDefinition('s', 'true', {
      'data-directory': true,
      env,
      'run-as-user': user,
      ...more,
    })
    return (await host.prepare({ definition, identity })).environment['WAITER_DATA']!
  }
  return { store, root, folder, records, start, plan: (hostId = 'a') => leader.claim(claim, () => hostId) }
}

t.test('a host creates only a directory that the leader has planned there, and records it first', async t => {
  const { folder, records, start, plan } = await openHost(t)
  await t.rejects(start(), /not assigned to this host/)
  await plan('b')
  await t.rejects(start(), /not assigned to this host/)
  t.notOk(existsSync(folder))
  await plan()
  const [path, again] = await Promise.all([start(), start()])
  t.equal(again, path)
  t.strictSame([statSync(folder).mode & 0o777, statSync(path).mode & 0o777], [0o711, 0o700])
  await plan('b')
  t.match(await records.read(claim), { state: 'created', host: 'a', path })
})

t.test('a host refuses another user, foreign files and a missing directory', async t => {
  const { start, plan } = await openHost(t)
  await plan()
  const path = await start()
  const code = 'WTR_DATA_UNAVAILABLE'
  await t.rejects(start('bob'), { code, message: /run-as-user alice, not to bob/ })
  await t.rejects(start('alice', { uid: statSync(path).uid + 1, gid: 5 }), { code, message: /chown -R \d+:5 / })
  rmSync(path, { recursive: true })
  await t.rejects(start(), { code, message: /is missing on the host a.* Restore / })
  t.notOk(existsSync(path))
})

t.test('an instance restarts without a quorum', async t => {
  const { store, start, plan } = await openHost(t)
  await plan()
  const path = await start()
  store.get = () => Promise.reject(new Error('no quorum'))
  t.equal(await start(), path)
})

t.test('a removal deletes the files and then the record, and follows no link', async t => {
  const { root, folder, records, start, plan } = await openHost(t)
  await plan()
  const path = await start()
  writeFileSync(join(root, 'outside'), '')
  symlinkSync(root, join(path, 'link'))
  mkdirSync(join(path, 'cache', 'module'), { recursive: true })
  await records.update(claim, record => ({ ...record!, state: 'removing' }))
  await eventually(async () => (await records.read(claim)) === undefined || undefined, 'the record to be deleted')
  t.strictSame([readdirSync(folder), existsSync(join(root, 'outside'))], [[], true])
  await plan()
  t.not(await start(), path, 'the next directory has another name')
})

t.test('the files of a directory survive its sealing for an image, and a crash at each step', async t => {
  const crashes: Record<string, (path: string) => unknown> = {
    none: () => undefined,
    'before the move': path => mkdirSync(`${path}.kept/paths`, { recursive: true, mode: 0o700 }),
    'before the record': seal,
  }
  for (const [name, crash] of Object.entries(crashes))
    await t.test(name, async t => {
      const { records, start, plan } = await openHost(t)
      await plan()
      const path = await start()
      writeFileSync(join(path, 'notes'), 'milk')
      await crash(path)
      for (const more of [{}, KEEPS, {}])
        t.equal(readFileSync(join(await start('alice', null, more), 'notes'), 'utf8'), 'milk')
      t.match(await records.read(claim), { path: `${path}.kept` })
    })
})

t.test("no process gets a directory that was open to an image's users", async t => {
  const { start, plan } = await openHost(t)
  await plan()
  const path = await start('alice', null, KEEPS)
  t.strictSame([statSync(path).mode & 0o777, statSync(join(path, '..')).mode & 0o777], [0o777, 0o700])
  await t.rejects(start(), /no process gets it/)
})
