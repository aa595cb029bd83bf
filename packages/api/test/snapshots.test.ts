import { readdirSync } from 'node:fs'
import { STORED_KINDS } from '@waiter/services'
import { createMemoryStore, type KeyValueStore, storeUnavailable } from '@waiter/store'
import { SnapshotReader } from '@waiter/store/port'
import t from 'tap'
import { receiveSnapshot, takeSnapshot as takeStreamed } from '../src/operations/snapshots.ts'

const header = { cluster: 'waiter', release: '1' }
const directory = t.testdir()

/** The whole file. */
async function takeSnapshot(store: KeyValueStore, about: typeof header): Promise<Buffer> {
  const snapshot = await takeStreamed(store, about, directory)
  const pieces: Uint8Array[] = []
  for await (const piece of snapshot.content) pieces.push(piece)
  await snapshot.close()
  return Buffer.concat(pieces)
}

async function restoreSnapshot(store: KeyValueStore, bytes: Buffer, force: boolean, token?: string) {
  const half = bytes.length >> 1
  await using snapshot = await receiveSnapshot(async take => {
    await take(bytes.subarray(0, half))
    await take(bytes.subarray(half))
  }, directory)
  t.strictSame(readdirSync(directory), [], 'what waits on the disk has no name')
  return await (token === undefined ? snapshot.restore(store, force) : snapshot.restoreToken(store, token))
}

async function storeWith(entries: Readonly<Record<string, string>>): Promise<KeyValueStore> {
  const store = createMemoryStore()
  for (const [key, value] of Object.entries(entries)) await store.compareAndSet(key, 0, value)
  return store
}

async function contentOf(store: KeyValueStore): Promise<Record<string, string>> {
  const found: Record<string, string> = {}
  for await (const { key, value } of store.list('')) found[key] = value
  return found
}

t.test('a snapshot contains the user data, and restores into an empty cluster', async t => {
  const told = { 'tokens/a': '1', 'overrides/s': '2', 'rollouts/a': '5', 'suspensions/s': '3', 'withdrawals/a': '4' }
  const bytes = await takeSnapshot(await storeWith({ ...told, 'members/1': 'x', 'routers/n/1': 'y' }), header)
  const empty = await storeWith({ 'members/7': 'z' })
  t.strictSame(await restoreSnapshot(empty, bytes, false), { written: 5, removed: 0, pieces: 1 })
  t.strictSame(await contentOf(empty), { ...told, 'members/7': 'z' }, 'who the members are is its own')
})

t.test('of all kinds of records, a snapshot contains those that the cluster cannot make again', async t => {
  const store = await storeWith(Object.fromEntries(STORED_KINDS.map(({ prefix }) => [`${prefix}x`, '{}'])))
  const keys = new SnapshotReader().push(await takeSnapshot(store, header)).map(({ key }) => key.slice(0, -'/x'.length))
  t.equal(
    keys.join(' '),
    'acme-accounts certificates data-directories image-pins overrides registry-logins release-steps releases rollouts secrets ' +
      'status-pages suspensions tokens withdrawals',
  )
})

t.test('one token is restored with its secrets, and all others stay', async t => {
  const bytes = await takeSnapshot(await storeWith({ 'tokens/a': '1', 'secrets/a': '1', 'tokens/ab': '1' }), header)
  const others = { 'tokens/ab': '2', 'secrets/ab': '2', 'tokens/c': '2' }
  const store = await storeWith({ 'tokens/a': '2', 'rollouts/a': '2', ...others })
  t.strictSame(await restoreSnapshot(store, bytes, false, 'a'), { written: 2, removed: 1, pieces: 1 })
  await t.rejects(restoreSnapshot(store, bytes, false, 'c'), { code: 'WTR_NOT_IN_SNAPSHOT' })
  t.strictSame(await contentOf(store), { 'tokens/a': '1', 'secrets/a': '1', ...others })
})

t.test('a restored token takes no name from another owner', async t => {
  const record = (owner: string, ...hosts: string[]) => JSON.stringify({ owner, hosts })
  const saved = record('ada', 'shop.example.com')
  const bytes = await takeSnapshot(await storeWith({ 'tokens/shop': saved }), header)
  for (const [others, isTaken] of [
    [{ 'tokens/b': record('bob', 'shop.example.com/api') }, true],
    [{ 'tokens/b': record('bob', '*.example.com'), 'tokens/shop': record('ada') }, true],
    [{ 'tokens/shop.example.com': record('bob') }, true],
    [{ 'tokens/SHOP': record('bob') }, true],
    [{ 'tokens/b': record('bob', 'shop.example.com'), 'tokens/shop': saved }, false],
    [{ 'tokens/b': record('ada', 'shop.example.com/api'), 'tokens/c': '{' }, false],
    [{ 'tokens/b': JSON.stringify({ owner: 'bob', hosts: ['shop.example.com'], deleted: true }) }, false],
  ] as const) {
    const store = await storeWith(others)
    const code = await restoreSnapshot(store, bytes, false, 'shop').then(
      () => undefined,
      error => error.code,
    )
    t.equal(code, isTaken ? 'WTR_NAME_TAKEN' : undefined)
    t.strictSame(await contentOf(store), isTaken ? others : { ...others, 'tokens/shop': saved })
  }
})

t.test('existing data is replaced only with force', async t => {
  const bytes = await takeSnapshot(await storeWith({ 'tokens/a': 'new', 'tokens/b': 'same' }), header)
  const before = { 'tokens/a': 'old', 'tokens/b': 'same', 'tokens/c': 'more', 'members/1': 'x' }
  const store = await storeWith(before)
  await t.rejects(restoreSnapshot(store, bytes, false), {
    code: 'WTR_NOT_EMPTY',
    status: 409,
    message: /it has 3 entries\. With --force/,
  })
  t.strictSame(await contentOf(store), before)
  t.strictSame(await restoreSnapshot(store, bytes, true), { written: 2, removed: 1, pieces: 1 })
  t.strictSame(await contentOf(store), { 'tokens/a': 'new', 'tokens/b': 'same', 'members/1': 'x' })
})

t.test('only a forced restore makes other clusters drop the tokens that Redis has lost', async t => {
  const bytes = await takeSnapshot(await storeWith({ 'tokens/old': '1' }), header)
  for (const [force, lost, wanted] of [
    [false, 0, []],
    [false, 1, ['write-back']],
    [true, 0, ['confirm']],
    [true, 1, ['write-back', 'confirm']],
  ] as const) {
    const store = await storeWith(lost > 0 ? { 'tokens/old': '1' } : {})
    const recoveries: string[] = []
    const shared: KeyValueStore = {
      ...store,
      list: prefix => store.list(prefix),
      describeShared: async () => ({ isUp: true, isWritable: true, lost }),
      recoverShared: async how => recoveries.push(how),
    }
    await restoreSnapshot(shared, bytes, force)
    t.strictSame(recoveries, wanted, `force: ${force}, lost: ${lost}`)
    t.strictSame(await contentOf(store), { 'tokens/old': '1' })
  }
})

t.test('a corrupt snapshot changes nothing, and a concurrent write fails the restore', async t => {
  const bytes = await takeSnapshot(await storeWith({ 'tokens/a': '1' }), header)
  const store = await storeWith({})
  await t.rejects(restoreSnapshot(store, bytes.subarray(1), true), { code: 'WTR_SNAPSHOT_CORRUPT', status: 400 })
  t.strictSame(await contentOf(store), {})
  const disturbed: KeyValueStore = {
    ...store,
    list: prefix => store.list(prefix),
    compareAndSetAll: async () => ({ kind: 'conflict', current: undefined }),
  }
  await t.rejects(restoreSnapshot(disturbed, bytes, false), { code: 'WTR_CONTENDED', message: /again with --force/ })
})

const OLD = { 'tokens/a': 'old', 'tokens/b': 'same', 'tokens/c': 'goes', 'members/1': 'x' }
const NEW = { 'tokens/a': 'new', 'tokens/b': 'same', 'tokens/d': 'comes', 'tokens/e': 'comes too' }

/** As `store`, until call number `after`, with which the router that restores dies: before or after it took effect. */
function dyingAt(store: KeyValueStore, after: number, hasHappened: boolean): KeyValueStore {
  let calls = 0
  const call = async <T>(work: () => Promise<T>): Promise<T> => {
    const dies = ++calls >= after
    if (!dies || (hasHappened && calls === after)) {
      const result = await work()
      if (!dies) return result
    }
    throw new Error(`died at ${after}`)
  }
  return {
    ...store,
    get: key => call(() => store.get(key)),
    compareAndSet: (key, expected, value) => call(() => store.compareAndSet(key, expected, value)),
    compareAndSetAll: writes =>
      call(async () => (await store.compareAndSetAll?.(writes)) ?? Promise.reject(new Error())),
    list: async function* (prefix) {
      await call(async () => undefined)
      yield* store.list(prefix)
    },
  }
}

t.test('a crash during a restore leaves either the old data or the whole snapshot', async t => {
  const bytes = await takeSnapshot(await storeWith(NEW), header)
  const seen = new Set<string>()
  for (const hasHappened of [false, true]) {
    for (let after = 1, isDone = false; !isDone; after++) {
      const store = await storeWith(OLD)
      isDone = await restoreSnapshot(dyingAt(store, after, hasHappened), bytes, true).then(
        () => true,
        error => {
          t.match(error, { message: `died at ${after}` })
          return false
        },
      )
      const content = await contentOf(store)
      const is = (wanted: object): boolean => JSON.stringify(content) === JSON.stringify(wanted)
      const restored = { 'members/1': 'x', ...NEW }
      seen.add(is(Object.fromEntries(Object.entries(OLD).sort())) ? 'old' : is(restored) ? 'new' : 'half')
    }
  }
  t.strictSame([...seen].sort(), ['new', 'old'])
})

t.test('a large restore uses batches, or single keys if the store has no batches', async t => {
  const MEBIBYTE = 'x'.repeat(2 ** 20 - 100)
  const large = Object.fromEntries(Array.from({ length: 13 }, (_, at) => [`tokens/${at}`, MEBIBYTE]))
  const bytes = await takeSnapshot(await storeWith(large), header)
  const store = await storeWith({})
  t.match(await restoreSnapshot(store, bytes, false), { written: 13, pieces: 13 })
  t.strictSame(await contentOf(store), large)
  const { compareAndSetAll: _absent, ...single } = await storeWith({ 'tokens/z': '1' })
  const small = await takeSnapshot(await storeWith({ 'tokens/a': '1', 'tokens/b': '2' }), header)
  t.match(await restoreSnapshot(single, small, true), { written: 2, removed: 1, pieces: 3 })
  t.strictSame(await contentOf(single), { 'tokens/a': '1', 'tokens/b': '2' })
})

t.test('an interrupted large restore leaves each key old or new, and can be repeated', async t => {
  const content = (what: string) =>
    Object.fromEntries(Array.from({ length: 14 }, (_, at) => [`tokens/${at}`, what.padEnd(2 ** 20 - 100)]))
  const [before, after] = [content('old'), content('new')]
  const bytes = await takeSnapshot(await storeWith(after), header)
  const store = await storeWith(before)
  await t.rejects(restoreSnapshot(dyingAt(store, 7, true), bytes, true), /died at 7/)
  const half = await contentOf(store)
  t.strictSame(
    Object.entries(half).filter(([key, value]) => value !== before[key] && value !== after[key]),
    [],
  )
  const isNew = Object.entries(half).filter(([key, value]) => value === after[key]).length
  t.equal(isNew, 6)
  t.match(await restoreSnapshot(store, bytes, true), { written: 14, pieces: 1 })
  t.strictSame(await contentOf(store), after)
})

t.test('a restore survives a brief control node outage, whether or not the write was applied', async t => {
  const bytes = await takeSnapshot(await storeWith(NEW), header)
  for (const hasHappened of [false, true]) {
    const store = await storeWith(OLD)
    let calls = 0
    const shaky: KeyValueStore = {
      ...store,
      list: prefix => store.list(prefix),
      compareAndSetAll: async writes => {
        const isAway = ++calls === 1
        if (isAway && !hasHappened) throw storeUnavailable('nobody leads')
        const outcome = (await store.compareAndSetAll?.(writes)) ?? t.fail('it can')
        if (isAway) throw storeUnavailable('nobody leads')
        return outcome as never
      },
    }
    t.strictSame(await restoreSnapshot(shaky, bytes, true), { written: 4, removed: 1, pieces: 1 })
    t.strictSame(await contentOf(store), { 'members/1': 'x', ...NEW })
  }
})

t.test('reports an error if the snapshot cannot be spooled to disk', async t => {
  const nowhere = `${directory}/nowhere`
  const refusal = { code: 'WTR_NO_SPACE', status: 507, message: /is kept in .*nowhere while/ }
  await t.rejects(takeStreamed(await storeWith(OLD), header, nowhere), refusal)
  await t.rejects(
    receiveSnapshot(async () => undefined, nowhere),
    refusal,
  )
})

t.test('a restore only adds certificates, and a cluster that has nothing else counts as empty', async t => {
  const saved = { 'acme-accounts/x': 'old', 'certificates/a': 'old', 'certificates/b': 'old', 'tokens/a': '1' }
  const present = { 'acme-accounts/x': 'new', 'certificates/a': 'new', 'certificates/c': 'new' }
  const bytes = await takeSnapshot(await storeWith(saved), header)
  for (const force of [false, true]) {
    const store = await storeWith(present)
    await restoreSnapshot(store, bytes, force)
    t.strictSame(await contentOf(store), { ...saved, ...present })
  }
})

t.test('a restore adds the digests of images, also for one token, and removes none', async t => {
  const saved = { 'tokens/a': '1', 'image-pins/@hosts/a1': 'deployed' }
  const bytes = await takeSnapshot(await storeWith(saved), header)
  const later = { 'image-pins/@hosts/a2': 'later' }
  for (const [force, token] of [[false], [true], [false, 'a']] as const) {
    const store = await storeWith(later)
    await restoreSnapshot(store, bytes, force, token)
    t.strictSame(await contentOf(store), { ...saved, ...later })
  }
})
