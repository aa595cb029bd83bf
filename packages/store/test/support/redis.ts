import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { createTestLogger, eventually } from '@waiter/testkit'
import type { Test } from 'tap'
import type { SharedStore } from '../../src/index.ts'
import { StoreMirror } from '../../src/port.ts'
import {
  openRedisStore,
  type RedisAddress,
  type RedisStore,
  type RedisStoreOptions,
  type RedisTarget,
} from '../../src/redis/index.ts'

/** Long enough for a busy machine, and for a Sentinel on it. */
export const TEST_TIMEOUT_MS = 120_000

/** A store with the key prefix `test`, which is closed with the test. */
export async function openStore(
  t: Test,
  target: RedisTarget,
  more: Partial<RedisStoreOptions> = {},
): Promise<RedisStore> {
  const store = await openRedisStore({
    target,
    keyPrefix: 'test',
    timeoutMs: TEST_TIMEOUT_MS,
    log: createTestLogger(),
    ...more,
  })
  t.teardown(() => store.close())
  return store
}

/** Follows a store as a router does. The result waits until the mirror has exactly this content. */
export function follow(t: Test, store: SharedStore): (content: Record<string, string>) => Promise<unknown> {
  const mirror = new StoreMirror({ store, prefix: '', parse: text => text, log: createTestLogger() })
  void mirror.run()
  t.teardown(() => mirror.stop())
  return content => {
    const wanted = Object.entries(content)
    const isEqual = () => mirror.size === wanted.length && wanted.every(([key, value]) => mirror.find(key) === value)
    return eventually(() => isEqual() || undefined, `the mirror to have ${JSON.stringify(content)}`)
  }
}

/** A relay to Redis that breaks the connection instead of passing on the first reply that contains `text`. */
export async function startLossyRelay(t: Test, redis: RedisAddress, text: string) {
  let hasLost = false
  const relay = createServer(client => {
    const server = connect(redis)
    client.on('error', () => undefined).on('close', () => server.destroy())
    server.on('error', () => undefined).on('close', () => client.destroy())
    client.pipe(server).on('data', reply => {
      if (hasLost || !reply.includes(text)) return void client.write(reply)
      hasLost = true
      client.destroy()
    })
  })
  await once(relay.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void relay.close())
  return { address: { host: '127.0.0.1', port: (relay.address() as AddressInfo).port }, hasLost: () => hasLost }
}
