import { join } from 'node:path'
import {
  eventually,
  freePort,
  makeCertificate,
  type StartedWaiter,
  type StartWaiterOptions,
  startWaiter,
} from '@waiter/testkit'
import { missingRedis, RedisServer } from '@waiter/testkit/redis'
import t from 'tap'
import { helloService, postToken, serviceIdOf } from '../support/services.ts'
import { SteadyLoad } from '../support/steady-load.ts'

const OUTAGE_SECONDS = 10
const REQUESTS_PER_SECOND = 20

const named = (token: string) => ({ 'x-waiter-token': token })
const statusOf = async (waiter: StartedWaiter, token: string) =>
  (await waiter.request({ headers: named(token) })).status
const post = (waiter: StartedWaiter, path: string, body: string | Buffer = '') =>
  waiter.request({ method: 'POST', path, body })
const snapshotOf = async (waiter: StartedWaiter) => (await waiter.request({ path: '/cluster/snapshot' })).body
const metricsOf = async (waiter: StartedWaiter) => (await waiter.request({ path: '/metrics?format=prometheus' })).text
const warningsOf = async (waiter: StartedWaiter): Promise<string> => (await waiter.api('/overview')).warnings.join()
const untilStatus = (waiter: StartedWaiter, token: string, status: number) =>
  eventually(async () => (await statusOf(waiter, token)) === status || undefined, `${status} for ${token}`, {
    everyMs: 100,
  })

t.test('two clusters keep their tokens in one Redis', { skip: missingRedis() }, async t => {
  const files = t.testdir({ ...(await makeCertificate({ names: ['127.0.0.1'] })) })
  const [cert, key] = [join(files, 'cert'), join(files, 'key')]
  const port = await freePort()
  const password = 'password-of-redis'
  const config = [`tls-port ${port}`, `tls-cert-file "${cert}"`, `tls-ca-cert-file "${cert}"`, `tls-key-file "${key}"`]
  const redis = await RedisServer.start({ password, config })
  t.teardown(() => redis.stop())
  const tls = { 'ca-file': cert, 'cert-file': cert, 'key-file': key }
  const start = async (name: string, kv: object, more: StartWaiterOptions = {}): Promise<StartedWaiter> => {
    const waiter = await startWaiter({ ...more, config: { 'cluster-config': { name }, 'kv-config': kv } })
    t.teardown(() => waiter.stop())
    return waiter
  }
  const kv = { kind: 'redis', redis: { host: '127.0.0.1', port, password, tls } }
  const [east, west, alone] = await Promise.all([start('east', kv), start('west', kv), start('east', {})])

  await t.test('a snapshot moves tokens in; suspensions stay with one cluster', async t => {
    for (const token of ['shop', 'paused', 'cold']) await postToken(alone, token, helloService(token))
    t.equal(await statusOf(alone, 'paused'), 200)
    t.match(await post(alone, `/apps/${await serviceIdOf(alone, named('paused'))}/suspend`), { status: 200 })
    const restored = await post(east, '/cluster/restore', await snapshotOf(alone))
    t.equal(restored.status, 200, restored.text)
    await t.resolves(untilStatus(east, 'paused', 503))
    t.equal(await statusOf(west, 'paused'), 200)
    const keys = (await redis.call('HKEYS', 'waiter:{store}:data')).split('\n').filter(field => field.startsWith('/'))
    t.strictSame(
      keys.sort(),
      ['/tokens/cold', '/tokens/paused', '/tokens/shop'],
      'Redis has nothing of a single cluster',
    )
  })

  await t.test('of two clusters that create one token, one succeeds', async t => {
    const create = (waiter: StartedWaiter, at: number) => {
      const body = JSON.stringify(helloService(`race${at}`))
      return waiter.request({ method: 'POST', path: '/token?token=race', headers: { 'if-none-match': '*' }, body })
    }
    t.strictSame((await Promise.all([east, west].map(create))).map(({ status }) => status).sort(), [200, 412])
    t.strictSame(await east.api('/token?token=race'), await west.api('/token?token=race'))
  })

  await t.test('a snapshot moves tokens out', async t => {
    t.match(await post(alone, '/cluster/restore?force=true', await snapshotOf(west)), { status: 200 })
    const path = '/token?token=race&include=metadata'
    t.strictSame(await alone.api(path), await west.api(path))
  })

  await t.test('a host that would use Redis cannot join a cluster that does not', async t => {
    const args = ['--join', alone.nodes[0]?.grpc ?? '', '--secret-file', join(alone.dataDirectory, 'cluster-secret')]
    const joining = startWaiter({ args, config: { 'cluster-config': { name: 'east' }, 'kv-config': kv } })
    await t.rejects(joining, { message: /use the same kv-config on all hosts/ })
    await alone.stop()
  })

  await t.test('Redis is down for ten seconds under traffic, and returns without its last write', async t => {
    await redis.call('SAVE')
    await postToken(east, 'lost', helloService('shop'))
    for (const waiter of [east, west]) t.equal(await statusOf(waiter, 'lost'), 200)
    const load = new SteadyLoad({ port: east.port, token: 'shop', perSecond: REQUESTS_PER_SECOND })
    load.start()
    t.teardown(() => load.stop())
    await redis.kill()
    const enough = load.figures.sent + OUTAGE_SECONDS * REQUESTS_PER_SECOND
    await eventually(() => east.log().includes('Redis is unavailable;') || undefined, 'the log to report the outage')
    const refused = await post(east, '/token?token=refused', JSON.stringify(helloService('refused')))
    t.match(refused, { status: 503, text: /Redis is unavailable/ })
    t.match(await metricsOf(east), /^waiter_redis_down 1$/m)
    t.match(await warningsOf(east), /Redis is unavailable/)
    t.equal(await statusOf(west, 'cold'), 200, 'a service starts')
    await eventually(() => load.figures.sent >= enough || undefined, 'ten seconds of traffic', { everyMs: 100 })

    await redis.restart()
    for (const waiter of [east, west]) await t.resolves(untilStatus(waiter, 'lost', 404), 'routers follow Redis back')
    await postToken(west, 'after', helloService('shop'))
    await t.resolves(untilStatus(east, 'after', 200))
    await load.stop()
    t.strictSame([load.figures.succeeded, load.figures.failures], [load.figures.sent, []], 'no request has failed')
  })

  await t.test('Redis is emptied while all processes of one cluster are dead', async t => {
    const backup = await snapshotOf(east)
    await postToken(east, 'latest', helloService('shop'))
    await untilStatus(west, 'latest', 200)
    await west.kill9()
    await redis.call('FLUSHALL')
    const again = await start('west', kv, { dataDirectory: west.dataDirectory })
    t.teardown(() => again.stop())
    t.equal(await statusOf(again, 'shop'), 200)
    t.match(again.log(), /Redis has lost tokens/)
    t.match(await metricsOf(again), /^waiter_redis_lost_tokens 6$/m)
    t.match(await warningsOf(again), /Redis has lost 6 tokens/)
    t.match(await post(again, '/token?token=refused', JSON.stringify(helloService('refused'))), { status: 503 })

    t.match(await post(again, '/cluster/restore', backup), { status: 409 }, 'an older snapshot needs force')
    t.match(await warningsOf(again), /Redis has lost/)
    t.match(await post(again, '/cluster/restore', await snapshotOf(again)), { status: 200 }, 'the present one does not')
    t.strictSame([await warningsOf(again), await warningsOf(east)], ['', ''])

    await redis.call('FLUSHALL')
    t.match(await post(east, '/cluster/restore?force=true', backup), { status: 200 })
    await t.resolves(untilStatus(again, 'latest', 404), 'the other cluster follows a restore that drops a token')

    await redis.call('FLUSHALL')
    t.strictSame(JSON.parse((await post(again, '/cluster/recover')).text), { written: 5, dropped: 0 })
    await postToken(east, 'writable', helloService('shop'))
    await redis.call('FLUSHALL')
    t.strictSame(JSON.parse((await post(east, '/cluster/recover?accept-loss=true')).text), { written: 0, dropped: 6 })
    await t.resolves(untilStatus(again, 'shop', 404))
  })

  t.notMatch(east.log() + JSON.stringify(await east.api('/settings')), password, 'the password stays secret')
})
