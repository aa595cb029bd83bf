import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@waiter/base'
import { openReleases, type Releases } from '@waiter/cluster/releases'
import type { HeldReleases } from '@waiter/protocol/releases'
import { ArchiveDirectory, releaseUnavailable } from '@waiter/releases'
import { createMemoryStore } from '@waiter/store'
import { eventually } from '@waiter/testkit'
import { VirtualClock } from '@waiter/testkit/clock'
import t, { type Test } from 'tap'
import { idOf, inPieces, makeArchive } from '../../releases/test/make-archive.ts'
import { isMajority, listKeepingHosts } from '../src/decide/release-holders.ts'
import { ReleaseCollector } from '../src/releases/release-collector.ts'
import { ReleaseRecords } from '../src/releases/release-records.ts'

const settings = { ownerBytesMax: 300, keepUnusedMs: 60_000 }
const archiveOf = (content: string): Buffer => makeArchive([{ path: 'index.html', content }])

/** Hosts with one control process each. The first three vote. Background work runs only when the clock advances. */
async function createCluster(t: Test, names = ['a', 'b', 'c'], keepUnusedMs = settings.keepUnusedMs) {
  const root = mkdtempSync(join(tmpdir(), 'waiter-releases-test-'))
  const store = createMemoryStore()
  const clock = new VirtualClock(Date.now())
  const [down, full] = [new Set<string>(), new Set<string>()]
  const holders = {
    all: names.map((name, id) => ({ id, hostId: name, address: name })),
    voterSets: [[0, 1, 2]],
    leavingHosts: [] as string[],
  }
  const hosts: Record<string, Releases> = {}
  const reach = (name: string): HeldReleases => {
    if (down.has(name)) throw releaseUnavailable(`${name} is down`)
    return hosts[name]!.held
  }
  for (const { id, hostId } of holders.all) {
    const measureDisk = async () => ({ bsize: 2 ** 20, blocks: 100, bavail: full.has(hostId) ? 0 : 100 })
    hosts[hostId] = openReleases({
      member: { id, hostId, store, holders: () => holders, onHoldersChange: () => () => {}, revision: clock.nowMs },
      directory: await ArchiveDirectory.open({ path: join(root, hostId), writer: hostId, measureDisk }),
      connect: reach,
      settings: { ...settings, keepUnusedMs },
      clock,
      log: silentLogger,
    })
  }
  t.teardown(async () => {
    for (const host of Object.values(hosts)) host.stop()
    await store.close()
    rmSync(root, { recursive: true, force: true, maxRetries: 5 })
  })
  const files = (name = ''): string[] =>
    readdirSync(root, { recursive: true, encoding: 'utf8' }).filter(path => path.startsWith(name) && path.includes('/'))
  return {
    hosts: hosts as Record<'a' | 'b' | 'c' | 'd', Releases>,
    holders,
    down,
    full,
    files,
    records: new ReleaseRecords(store, settings, clock),
    upload: async (archive: Buffer, owner = 'ann') => {
      await hosts['a']!.store.add({ id: idOf(archive), bytes: archive.length, owner }, inPieces(archive))
      return idOf(archive)
    },
    /** Advances the clock until the condition holds. */
    until: (isMet: () => boolean, what: string) =>
      eventually(async () => {
        await clock.advance(settings.keepUnusedMs)
        return isMet() || undefined
      }, what),
  }
}

t.test('an acknowledged upload survives the loss of the host that received it', async t => {
  const { hosts, down, files, upload, until } = await createCluster(t)
  down.add('c')
  const id = await upload(archiveOf('one'))
  t.equal(files('b').length, 1, 'a second voter has it at once')
  down.clear()
  down.add('a')
  await until(() => files('c').some(name => name.endsWith('.tar.gz')), 'the third voter to fetch it by itself')
  t.strictSame(readFileSync((await hosts.c.store.get(id)).path), archiveOf('one'))
})

t.test('an upload that fails leaves neither a file nor a record', async t => {
  const archive = archiveOf('one')
  async function* interrupted(): AsyncGenerator<Buffer> {
    yield archive.subarray(0, 20)
    throw new Error('the client left')
  }
  const { hosts, down, full, files, records } = await createCluster(t)
  const outside = makeArchive([{ path: '../a' }])
  const rows = [
    { body: interrupted(), error: { message: 'the client left' } },
    { body: inPieces(archive.subarray(0, 20)), error: { code: 'WTR_RELEASE_INVALID', message: /have the hash/ } },
    { body: inPieces(outside), id: idOf(outside), error: { message: /points outside the folder/ } },
    { full: ['a'], error: { code: 'WTR_NO_SPACE', message: /^a cannot store .* the disk is full/ } },
    { full: ['b'], down: ['c'], error: { code: 'WTR_NO_SPACE', message: /^b cannot store/ } },
    { down: ['b', 'c'], error: { code: 'WTR_RELEASE_UNAVAILABLE', message: /Too few hosts/ } },
  ]
  for (const { body = inPieces(archive), id = idOf(archive), error, ...faults } of rows) {
    for (const name of faults.full ?? []) full.add(name)
    for (const name of faults.down ?? []) down.add(name)
    await t.rejects(hosts.a.store.add({ id, owner: 'ann' }, body), error)
    t.strictSame([files(), (await records.list()).size], [[], 0])
    full.clear()
    down.clear()
  }
})

t.test('a host without a vote fetches on demand, and replaces a damaged copy', async t => {
  const { hosts, files, upload } = await createCluster(t, ['a', 'b', 'c', 'd'])
  const id = await upload(archiveOf('one'))
  t.strictSame([files('d'), [...(await hosts.d.store.find([id])).keys()]], [[], [id]])
  for (const host of [hosts.b, hosts.c]) await host.store.get(id)
  for (const host of [hosts.a, hosts.d]) writeFileSync((await host.store.get(id)).path, 'damaged')
  t.strictSame(readFileSync((await hosts.d.store.get(id)).path), archiveOf('one'))
})

t.test('a release whose archive no host has is not found, and an upload repairs it', async t => {
  const { hosts, down, upload } = await createCluster(t)
  down.add('c')
  const id = await upload(archiveOf('one'))
  for (const host of [hosts.a, hosts.b]) rmSync((await host.store.get(id)).path)
  t.equal((await hosts.a.store.find([id])).size, 0)
  await t.rejects(hosts.a.store.get(id), { code: 'WTR_RELEASE_UNAVAILABLE', message: /run waiter deploy again/ })
  await upload(archiveOf('one'))
  t.equal((await hosts.b.store.find([id])).size, 1)
})

t.test('the quota counts each archive once for each owner, also in concurrent uploads', async t => {
  const { hosts, down, records, upload } = await createCluster(t)
  down.add('c')
  const first = await upload(archiveOf('1'))
  await upload(archiveOf('2'))
  const results = await Promise.allSettled([upload(archiveOf('3')), upload(archiveOf('4'))])
  t.strictSame(results.map(({ status }) => status).sort(), ['fulfilled', 'rejected'])
  await t.rejects(upload(archiveOf('5')), { code: 'WTR_RELEASE_QUOTA', message: /releases of ann use .* of 300 bytes/ })
  await upload(archiveOf('1'))
  await upload(archiveOf('1'), 'bob')
  t.strictSame((await records.get(first))?.owners, ['ann', 'bob'])
  await t.resolves(hosts.a.store.add({ owner: 'ann', isRestored: true }, inPieces(archiveOf('5'))))
})

t.test('a built release is found by its inputs', async t => {
  const { hosts, down } = await createCluster(t)
  down.add('c')
  const build = { source: idOf(archiveOf('source')), directoryName: 'inputs', architecture: 'x64' }
  const archive = makeArchive([{ path: 'python', type: 'SymbolicLink', linkpath: '/usr/bin/python3' }])
  t.equal(await hosts.a.store.addBuilt(inPieces(archive), 'ann', build), idOf(archive))
  t.equal(await hosts.b.store.findBuilt('inputs', 'ann'), idOf(archive))
  t.equal(await hosts.b.store.findBuilt('other inputs', 'ann'), undefined)
})

t.test('an unused release disappears from all hosts', async t => {
  const { hosts, files, upload, until } = await createCluster(t)
  await upload(archiveOf('one'))
  let recorded: number | undefined
  hosts.b.store.onCollect(records => {
    recorded = records.size
  })
  const leading = new AbortController()
  t.teardown(() => leading.abort())
  hosts.a.lead(leading.signal)
  await until(() => files().length === 0 && recorded === 0, 'the files to be removed')
})

t.test('a leaving host stays until another one has its archives', async t => {
  const { hosts, holders, down, full, files, upload, until } = await createCluster(t)
  down.add('c')
  const id = await upload(archiveOf('one'))
  rmSync((await hosts.b.store.get(id)).path)
  for (const host of Object.values(hosts)) host.stop()
  full.add('b')
  holders.leavingHosts.push('a')
  const leading = new AbortController()
  t.teardown(() => leading.abort())
  const handover = hosts.c.lead(leading.signal)
  t.notOk(handover.mayLeave('a'))
  down.clear()
  await until(() => handover.mayLeave('a'), 'the handover')
  t.equal(files('c').length, 1)
})

t.test('the collector never deletes a release that a history, rollout record or service names', async t => {
  const store = createMemoryStore()
  const clock = new VirtualClock()
  const records = new ReleaseRecords(store, settings, clock)
  const kept = ['current', 'former', 'latest', 'fallback', 'withdrawn', 'running', 'source', 'renewed', 'step', 'line']
  for (const id of [...kept, 'unused', 'deleted', 'mentioned']) {
    const build = id === 'former' ? { source: 'source', directoryName: 'x', architecture: 'x64' } : undefined
    await records.add({ id, bytes: 1, entries: 1, unpackedBytes: 1 }, { owner: 'ann', build })
  }
  const stored = {
    'tokens/a': {
      release: 'current',
      metadata: { release: 'mentioned' },
      previous: { previous: { release: 'former' } },
    },
    'tokens/b': { release: 'deleted', deleted: true, previous: { release: 'deleted' } },
    'rollouts/a': {
      latest: { token: { release: 'latest' } },
      fallback: { token: { release: 'fallback' } },
      withdrawn: [{ write: { release: 'withdrawn' } }, {}],
    },
    'services/a': { core: { release: 'running' } },
    'release-steps/a': { runs: [{ files: 'step' }, { places: [{ files: 'line' }, {}] }, {}] },
  }
  for (const [key, value] of Object.entries(stored)) await store.compareAndSet(key, 0, JSON.stringify(value))
  const collector = new ReleaseCollector({ ...settings, store, records, revision: () => 1, clock, log: silentLogger })
  const lookAfter = async (ms: number): Promise<string[]> => {
    clock.advanceSync(ms)
    await collector.look()
    return [...(await records.list()).keys()]
  }
  await lookAfter(0)
  clock.setWallClock(1e9)
  t.equal((await lookAfter(settings.keepUnusedMs - 1)).length, 13, 'all stay during the grace period')
  await records.renew('renewed')
  t.strictSame(await lookAfter(1), kept.toSorted())
  t.notOk((await lookAfter(settings.keepUnusedMs)).includes('renewed'))
  await t.rejects(records.renew('renewed'), { code: 'WTR_NO_SUCH_RELEASE' })
})

t.test('an administrator collects unused releases early, except held and fresh ones', async t => {
  const [store, clock] = [createMemoryStore(), new VirtualClock()]
  const records = new ReleaseRecords(store, settings, clock)
  const add = (id: string) => records.add({ id, bytes: 1, entries: 1, unpackedBytes: 1 }, { owner: 'ann' })
  for (const id of ['named', 'held', 'unused']) await add(id)
  await store.compareAndSet('tokens/a', 0, JSON.stringify({ release: 'named' }))
  clock.advanceSync(60_000)
  await add('fresh')
  const collector = new ReleaseCollector({ ...settings, store, records, revision: () => 1, clock, log: silentLogger })
  t.strictSame(await collector.collectNow(['held']), ['unused'])
  t.strictSame([...(await records.list()).keys()].sort(), ['fresh', 'held', 'named'])
})

t.test('collecting early spares the uploads of a deployment whose command still runs', async t => {
  const [store, clock] = [createMemoryStore(), new VirtualClock()]
  const records = new ReleaseRecords(store, settings, clock)
  const add = (id: string, owner: string) => records.add({ id, bytes: 1, entries: 1, unpackedBytes: 1 }, { owner })
  await add('earlier', 'ann')
  clock.advanceSync(60_000)
  const beganAtMs = clock.wallMs()
  await Promise.all([add('building', 'ann'), add('abandoned', 'bob')])
  clock.advanceSync(600_000)
  const queue = [
    { user: 'ann', beganAtMs, heardAtMs: clock.wallMs() },
    { user: 'bob', beganAtMs, heardAtMs: beganAtMs },
  ]
  await store.compareAndSet('deployments/shop', 0, JSON.stringify(queue))
  const collector = new ReleaseCollector({ ...settings, store, records, revision: () => 1, clock, log: silentLogger })
  t.strictSame((await collector.collectNow([])).toSorted(), ['abandoned', 'earlier'])
})

t.test('the archives of releases that were collected early go at once, unless they were uploaded again', async t => {
  const { hosts, files, upload, until } = await createCluster(t, ['a', 'b', 'c'], 3_600_000)
  const [held, unused, again] = [
    await upload(archiveOf('1')),
    await upload(archiveOf('2'), 'bob'),
    await upload(archiveOf('3'), 'eve'),
  ]
  await until(() => files().filter(path => !path.endsWith('.tmp')).length === 9, 'all copies')
  await until(() => true, 'a later minute')
  const collected = await hosts.a.collectNow([held])
  t.strictSame(collected.toSorted(), [unused, again].sort())
  await upload(archiveOf('3'), 'eve')
  for (const host of Object.values(hosts)) await host.dropArchives(collected)
  const countCopies = (id: string): number => files().filter(path => path.includes(id.slice('sha256:'.length))).length
  t.strictSame([held, unused, again].map(countCopies), [3, 0, 3])
})

t.test('copies are counted by the votes of their hosts, in both halves of a change of members', async t => {
  const all = ['a', 'a', 'b', 'c', 'd', 'e'].map((hostId, id) => ({ id, hostId, address: hostId }))
  const holders = { all, voterSets: [[0, 1, 2]], leavingHosts: [] }
  t.ok(isMajority(holders, new Set('a')))
  t.notOk(isMajority(holders, new Set('bcde')))
  t.notOk(
    isMajority(
      {
        ...holders,
        voterSets: [
          [0, 1, 2],
          [2, 3, 4],
        ],
      },
      new Set('ab'),
    ),
  )
  t.strictSame(listKeepingHosts(holders), ['a', 'b', 'c'])
  t.strictSame(listKeepingHosts({ ...holders, leavingHosts: ['a'] }), ['b', 'c', 'd'])
})
