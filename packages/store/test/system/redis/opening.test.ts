import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { eventually, freePort, makeCertificate, waitForEvent } from '@waiter/testkit'
import { missingRedis, RedisServer } from '@waiter/testkit/redis'
import { Redis } from 'ioredis'
import t from 'tap'
import { put } from '../../../../testkit/src/store-contract/helpers.ts'
import { toClientOptions } from '../../../src/redis/client-options.ts'
import type { RedisTarget } from '../../../src/redis/index.ts'
import { openStore, TEST_TIMEOUT_MS } from '../../support/redis.ts'

t.test('opening a store in Redis', { skip: missingRedis() }, async t => {
  const { cert, key } = await makeCertificate({ names: ['redis.test'] })
  const files = t.testdir({ cert, key })
  const tlsFiles = [
    `tls-cert-file "${join(files, 'cert')}"`,
    `tls-ca-cert-file "${join(files, 'cert')}"`,
    `tls-key-file "${join(files, 'key')}"`,
  ]
  const secure = { host: '127.0.0.1', port: await freePort() }
  const password = 'right-secret'
  const redis = await RedisServer.start({ password, config: [`tls-port ${secure.port}`, ...tlsFiles] })
  t.teardown(() => redis.stop())
  const plain = { server: redis.address, password }
  const tls = { ca: cert, cert, key, servername: 'redis.test' }
  const misnamed = { server: secure, password, tls: { ...tls, servername: 'other.test' } }
  const refuses = async (target: RedisTarget, message: RegExp): Promise<void> => {
    const error = await openStore(t, target).catch((thrown: unknown) => thrown)
    t.match(error, { code: 'WTR_STORE_UNAVAILABLE', message })
    t.notMatch(inspect(error, { depth: 10 }), /-secret/, 'the error has no password')
  }

  await refuses({ ...plain, password: 'wrong-secret' }, /Redis at 127\.0\.0\.1:\d+: WRONGPASS.*Check the user name/)
  await refuses({ server: redis.address }, /NOAUTH/)
  await refuses({ ...plain, database: 99 }, /Choose another database/)
  await refuses({ server: secure, password, tls: { ...tls, ca: undefined } }, /self-signed certificate/)
  await refuses(misnamed, /does not match/)
  t.equal(await redis.call('DBSIZE'), '0', 'none of these has written anything')

  await put(await openStore(t, plain), 'a', 'one')
  t.equal(await (await openStore(t, plain, { keyPrefix: 'other' })).get('a'), undefined, 'prefixes separate stores')

  const addresses = [{ host: '127.0.0.1', port: await freePort() }]
  const sentinel = await RedisServer.start({
    isSentinel: true,
    config: [
      `tls-port ${addresses[0]?.port}`,
      ...tlsFiles,
      'tls-replication yes',
      `sentinel monitor main 127.0.0.1 ${secure.port} 1`,
    ],
  })
  t.teardown(() => sentinel.stop())
  const store = await openStore(t, { server: { masterName: 'main', addresses }, password, tls })
  t.match(await store.get('a'), { value: 'one' }, 'mutual TLS works with a Sentinel and its primary')

  // An uncaught error of the socket would fail this test.
  redis.pause()
  const options = toClientOptions(misnamed, new AbortController().signal)
  const client = new Redis({ ...options, disconnectTimeout: TEST_TIMEOUT_MS }).on('error', () => undefined)
  await eventually(() => client.stream?.connecting === false || undefined, 'the handshake to begin')
  client.disconnect()
  await waitForEvent(client.stream, 'finish')
  redis.resume()
  // This blocks until Redis has worked again, so that its certificate and its alert arrive together.
  spawnSync('redis-cli', ['-h', redis.address.host, '-p', String(redis.address.port), '-r', '3', 'PING'])
  await t.resolves(waitForEvent(client, 'end'), 'a connection can be ended during a failing TLS handshake')

  await redis.call('HSET', 'test:{store}:data', 'format', 2)
  await refuses(plain, /has format 2, .* up to 1\. A newer release wrote it/)
  await t.rejects(put(store, 'b', 'two'), { message: /has format 2/ }, 'an open store stops writing, too')

  await redis.kill()
  await t.rejects(openStore(t, plain, { openTimeoutMs: 100 }), { message: /^cannot use Redis at 127/ })
})
