import { createPrng, silentLogger } from '@waiter/base'
import { type Change, createMemoryStore, type KeyValueStore } from '@waiter/store'
import { StoreMirror } from '@waiter/store/port'
import { eventually } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { KeyValueServiceService } from '../src/generated/waiter/v1/key_value.ts'
import { onlyControl } from '../src/rpc/control-locator.ts'
import { createKeyValueHandlers } from '../src/rpc/key-value-service.ts'
import { createRemoteStore } from '../src/rpc/remote-store.ts'
import { startRpcServer } from '../src/rpc/rpc-server.ts'
import { auth } from './support/rpc-world.ts'

const KEYS = 1_500

async function write(store: KeyValueStore, key: string, value: string | undefined): Promise<void> {
  await store.compareAndSet(key, (await store.get(key))?.version ?? 0, value)
}

async function fill(valueFor = (at: number) => `value ${at}`.padEnd(300)): Promise<KeyValueStore> {
  const store = createMemoryStore({ summarize: ({ version }) => (version % 10 === 0 ? undefined : 'lazy') })
  for (let at = 0; at < KEYS; at++) await write(store, `k/${at}`, valueFor(at))
  return store
}

/** A mirror in another process. `reconnect` ends its watch, and counts the entries that the next one sends. */
async function follow(t: Test, first: KeyValueStore, isLazy = false) {
  let local = first
  const served: KeyValueStore = { ...first, watch: (...args) => local.watch(...args), list: key => local.list(key) }
  const handlers = { ...createKeyValueHandlers(served, silentLogger) }
  const server = await startRpcServer(
    { host: '127.0.0.1', port: 0 },
    [{ definition: KeyValueServiceService, handlers }],
    auth,
  )
  const remote = createRemoteStore(onlyControl(server.address), auth)
  let [cut, reopened, listed] = [new AbortController(), Promise.resolve(), Promise.withResolvers<number>()]
  async function* watch(
    prefix: string,
    signal: AbortSignal,
    known?: readonly number[],
    takesBulk?: boolean,
  ): AsyncGenerator<Change> {
    await reopened
    let sent = 0
    for await (const change of remote.watch(prefix, AbortSignal.any([signal, cut.signal]), known, takesBulk)) {
      yield change
      if (change.kind === 'synced') listed.resolve(sent)
      else sent += 1
    }
  }
  const mirror = new StoreMirror({
    store: { ...remote, watch },
    prefix: 'k/',
    parse: text => text,
    ...(isLazy && { lazy: { skim: ({ summary }) => summary === 'lazy', read: ({ value }) => value } }),
    log: silentLogger,
  })
  void mirror.run()
  t.teardown(async () => {
    mirror.stop()
    await remote.close()
    server.close()
  })
  await listed.promise
  const reconnect = async (meanwhile: () => Promise<KeyValueStore>): Promise<number> => {
    const gate = Promise.withResolvers<void>()
    cut.abort()
    ;[cut, reopened, listed] = [new AbortController(), gate.promise, Promise.withResolvers<number>()]
    local = await meanwhile()
    gate.resolve()
    return await listed.promise
  }
  const isEqual = async (): Promise<boolean> => {
    const entries = await Array.fromAsync(local.list('k/'))
    return entries.length === mirror.size && entries.every(({ key, value }) => mirror.find(key.slice(2)) === value)
  }
  return { mirror, reconnect, isEqual }
}

t.test('a watch that reconnects gets only the buckets that have changed', async t => {
  const store = await fill()
  const { reconnect, isEqual } = await follow(t, store)
  t.equal(await reconnect(async () => store), 0)
  const random = createPrng(3)
  for (const value of ['new', undefined, 'newer']) {
    const sent = await reconnect(async () => {
      for (let count = 0; count < 3; count++) await write(store, `k/${random.below(KEYS * 1.2)}`, value)
      return store
    })
    t.ok(sent > 0 && sent < KEYS / 5, `${sent} entries were sent`)
    t.ok(await isEqual())
  }
})

t.test('a restored store that has the same version for another text is noticed', async t => {
  const { mirror, reconnect, isEqual } = await follow(t, await fill())
  await reconnect(() => fill(at => (at === 700 ? 'restored' : `value ${at}`.padEnd(300))))
  await eventually(() => mirror.find('700') === 'restored' || undefined, 'the restored text')
  t.ok(await isEqual())
})

t.test('a lazy mirror leaves entries unread, and follows their changes with and without a watch', async t => {
  const store = await fill()
  const { mirror, reconnect, isEqual } = await follow(t, store, true)
  t.equal(await reconnect(async () => store), 0)
  t.strictSame([mirror.size, mirror.unreadNames().length], [KEYS, KEYS * 0.9])
  const random = createPrng(5)
  for (const value of ['new', undefined, 'newer', undefined]) {
    const change = () => write(store, `k/${random.below(KEYS)}`, value)
    await change()
    await reconnect(() => change().then(() => store))
  }
  t.ok(mirror.unreadNames().length > KEYS / 2)
  t.ok(await isEqual())
  t.equal([...mirror.entries()].length, mirror.size)
})

t.test('a lazy mirror drops the unread entries that a restored store lacks', async t => {
  const { mirror, reconnect } = await follow(t, await fill(), true)
  const restored = createMemoryStore()
  await write(restored, 'k/700', 'restored')
  await reconnect(async () => restored)
  t.strictSame([...mirror.entries()], [['700', 'restored']])
})

t.test('a lazy mirror follows a node of an earlier release, which ignores digests and blocks', async t => {
  const store = await fill()
  const earlier: KeyValueStore = { ...store, watch: (prefix, signal) => store.watch(prefix, signal) }
  t.ok(await (await follow(t, earlier, true)).isEqual())
  const { reconnect, isEqual } = await follow(t, store, true)
  await reconnect(() => write(store, 'k/3', undefined).then(() => earlier))
  t.ok(await isEqual())
})
