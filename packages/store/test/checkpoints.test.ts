import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { silentLogger } from '@waiter/base'
import t, { type Test } from 'tap'
import { MemoryDisk, MemoryLogStorage } from '../../raft-ts/test/node/support/memory-log-storage.ts'
import { openRaftStore, type RaftStore, type RaftStoreOptions } from '../src/index.ts'
import { RaftGroup } from './support/raft-group.ts'

const COUNT = 300
const ID = { sequence: 1, firstPending: 1 }
const listAll = (store: RaftStore) => Array.fromAsync(store.list(''))

/** Starts a member with enough data for a checkpoint. `reopen` counts the entries that a start packs anew. */
async function start(t: Test, limits = {}) {
  const checkpoint = { path: join(t.testdir(), 'checkpoint'), writer: 'one' }
  let packed = 0
  const group = await RaftGroup.start({ ids: [1], limits, more: { checkpoint, summarize: () => void packed++ } })
  t.teardown(() => group.closeAll())
  for (let at = 0; at < COUNT; at++)
    await group.store(1).compareAndSet(`${at % 2}/${at}`, 0, `größe ${at}`.padEnd(30_000, 'abcdefghijk'))
  const reopen = async (meanwhile = (): void => undefined) => {
    const before = await listAll(group.store(1))
    await group.close(1)
    meanwhile()
    packed = 0
    ;(await group.open(1)).node.campaign()
    t.ok(JSON.stringify(await listAll(group.store(1))) === JSON.stringify(before), 'the entries are the same')
    return packed
  }
  return { group, checkpoint, reopen }
}

t.test('a start replays only what follows the checkpoint, and remembers client sessions', async t => {
  const { group, reopen } = await start(t)
  const session = await group.store(1).openSession()
  const writeOnce = () => group.store(1).compareAndSetOnce({ key: 'once', expected: 0, value: 'a' }, { session, ...ID })
  const outcome = await writeOnce()
  t.equal(await reopen(), 0)
  t.strictSame(await writeOnce(), outcome)
  await group.store(1).compareAndSet('1/later', 0, 'abcdefghijk'.repeat(99))
  await group.store(1).compareAndSet('0/0', 1, undefined)
  t.equal(await reopen(), 1)
})

t.test('a checkpoint is not used if it is damaged, older than the snapshot, or from another writer', async t => {
  const { group, checkpoint, reopen } = await start(t)
  const rewrite = (change: (bytes: Buffer) => Buffer) => () =>
    writeFileSync(checkpoint.path, change(readFileSync(checkpoint.path)))
  t.equal(await reopen(rewrite(bytes => bytes.subarray(0, -1))), COUNT)
  t.equal(await reopen(rewrite(bytes => bytes.fill(7, 5_000, 5_004))), COUNT)
  t.equal(await reopen(() => void Object.assign(checkpoint, { writer: 'other' })), COUNT)
  t.equal(await reopen(), 0)
  const old = readFileSync(checkpoint.path)
  await group.store(1).node.takeSnapshot()
  t.equal(await reopen(), 0, 'a snapshot is followed by a new checkpoint')
  t.equal(await reopen(rewrite(() => old)), COUNT)
})

t.test('a member that has lost its log removes its checkpoint', async t => {
  const { group, checkpoint } = await start(t)
  await group.closeAll()
  t.ok(existsSync(checkpoint.path))
  const empty = await RaftGroup.start({ ids: [1], more: { checkpoint } })
  t.teardown(() => empty.closeAll())
  t.strictSame([await listAll(empty.store(1)), existsSync(checkpoint.path)], [[], false])
})

t.test('a member works on if it cannot write a checkpoint', async t => {
  const { checkpoint, reopen } = await start(t)
  checkpoint.path += '/missing/checkpoint'
  t.equal(await reopen(), COUNT)
})

t.test('a start from a checkpoint does not put off the next snapshot', async t => {
  const { group, reopen } = await start(t, { snapshotEveryEntries: COUNT + 20, snapshotEveryBytes: 2 ** 24 })
  await reopen()
  const store = group.store(1)
  for (let at = 0; at < 40; at++) await store.compareAndSet(`more/${at}`, 0, 'a')
  await group.closeAll()
  t.equal(store.node.metrics.snapshotsCreated, 1)
})

t.test(
  'a snapshot removes the older checkpoint of a store that has shrunk, and an unfinished file goes too',
  async t => {
    const { group, checkpoint, reopen } = await start(t)
    await reopen(() => writeFileSync(`${checkpoint.path}.tmp`, 'left by a crash'))
    t.strictSame(readdirSync(t.testdirName), ['checkpoint'])
    const store = group.store(1)
    for (const { key, version } of await listAll(store)) await store.compareAndSet(key, version, undefined)
    await store.node.takeSnapshot()
    await group.closeAll()
    t.strictSame(readdirSync(t.testdirName), [])
  },
)

t.test('a rejected checkpoint stays if the snapshot cannot be read', async t => {
  const checkpoint = { path: join(t.testdir({ checkpoint: 'rejected' }), 'checkpoint'), writer: 'one' }
  const storage = new MemoryLogStorage(new MemoryDisk())
  storage.openSnapshot = () => Promise.reject(new Error('The snapshot is damaged.'))
  const options = { id: 1, bootstrap: [1], storage, checkpoint, ticker: { tickMs: 20 }, log: silentLogger }
  await t.rejects(openRaftStore(options as unknown as RaftStoreOptions), /snapshot is damaged/)
  t.ok(existsSync(checkpoint.path))
})

t.test('no checkpoint is written to a nearly full disk', async t => {
  const { checkpoint, reopen } = await start(t)
  const disk = { bsize: 2 ** 20, blocks: 10_000, bavail: 300 }
  Object.assign(checkpoint, { measureDisk: async () => disk })
  t.equal(await reopen(), COUNT)
  disk.bavail = 400
  t.equal(await reopen(), 0)
})

t.test('the dictionaries of a checkpoint keep no text of deleted or replaced values', async t => {
  const { group, checkpoint, reopen } = await start(t)
  const write = async (key: string, secret?: string) => {
    const version = (await group.store(1).get(key))?.version ?? 0
    await group.store(1).compareAndSet(key, version, secret && `{"password":"${secret}"}`.padEnd(2_000, 'lmnopqrstuv'))
  }
  const secrets = ['DELETED-4f1c9a7e', 'REPLACED-b83d02c6', 'SHARED-5e7790ad']
  const findSecrets = () => {
    const found = readFileSync(checkpoint.path, 'latin1').matchAll(/"text":"([^"]+)"/g)
    const dictionaries = [...found].map(([, text]) => atob(text!)).join()
    return secrets.filter(secret => dictionaries.includes(secret))
  }
  for (let at = 0; at < 20; at++) await write(`tokens/${at}`, secrets[at] ?? `other ${at}`)
  await write('tokens/copy', secrets[2])
  await write('tokens/0')
  await write('tokens/1', 'new')
  t.equal(await reopen(), 0)
  t.strictSame(findSecrets(), [secrets[2]])
  await write('tokens/2')
  await write('tokens/copy', `${'\0'.repeat(40)} is like the erased text`)
  await group.store(1).node.takeSnapshot()
  t.equal(await reopen(), 0)
  t.strictSame(findSecrets(), [], 'the same holds for a dictionary that came from a checkpoint')
})
