import t, { type Test } from 'tap'
import { authenticateByName } from '../../router/test/support/api-keys.ts'
import { startTestRouter } from '../../router/test/support/started-router.ts'
import { QUEUES_PER_USER_MAX } from '../src/deployments/stored-queue.ts'

const BASE = { cmd: 'serve', cpus: 1, mem: 64, 'run-as-user': 'bob', editor: 'eve' }
const KEY = 'deployments/shop'

/** Bob owns the token `shop`, which has the versions 1 and 2. Eve is its editor. */
async function world(t: Test) {
  const { call, store } = await startTestRouter(t, {
    authentication: authenticateByName(['bob', 'eve', 'sam']),
  })
  const send = async (user: string, method: string, path: string, body?: object) => {
    const headers = { authorization: `Bearer ${user}`, accept: 'application/json' }
    return await call({ method, path, headers, ...(body && { body: JSON.stringify(body) }) })
  }
  const turn = (user: string, method: string, id: string, body?: object) =>
    send(user, method, `/token-deployments?token=shop&id=deployment-${id}`, body)
  for (const version of '12') await send('bob', 'POST', '/token?token=shop', { ...BASE, version })
  return {
    store,
    send,
    turn,
    begin: (user: string, id: string, body = {}) => turn(user, 'POST', id, body),
    write: (user: string, id: string, version: string) =>
      send(user, 'POST', `/token?token=shop&deployment=deployment-${id}`, { ...BASE, version }),
    version: async () => JSON.parse((await store.get('tokens/shop'))!.value).version,
    /** Makes the first deployment one whose command has been silent for a minute. */
    silence: async () => {
      const { value, version } = (await store.get(KEY))!
      const [first, ...others] = JSON.parse(value)
      await store.compareAndSet(KEY, version, JSON.stringify([{ ...first, heardAtMs: Date.now() - 60_000 }, ...others]))
    },
  }
}

t.test('deployments write in the order of their beginning, and leave no record', async t => {
  const { begin, write, turn, version, store } = await world(t)
  t.equal((await begin('bob', 'a', { commit: 'c'.repeat(40) })).text, '{"ahead":[]}')
  t.match(JSON.parse((await begin('eve', 'b')).text), { ahead: [{ user: 'bob', commit: 'c'.repeat(40) }] })
  t.match(await write('eve', 'b', 'b'), { status: 409, text: /WTR_DEPLOYMENT_WAITS/ })
  t.match(await write('eve', 'a', 'b'), { status: 409, text: /WTR_NO_SUCH_DEPLOYMENT/ }, "not with another's id")
  t.equal((await write('bob', 'a', 'a')).status, 200)
  t.equal((await turn('bob', 'DELETE', 'a')).status, 204)
  t.equal((await turn('eve', 'PUT', 'b')).text, '{"ahead":[]}')
  t.equal((await write('eve', 'b', 'b')).status, 200)
  await turn('eve', 'DELETE', 'b')
  t.strictSame([await version(), await store.get(KEY)], ['b', undefined])
})

for (const isShared of [false, true])
  t.test(`an earlier deployment never replaces a later one, with tokens in ${isShared ? 'Redis' : 'Raft'}`, async t => {
    for (const later of ['b', '2']) {
      const { begin, write, version, silence, store } = await world(t)
      if (isShared) {
        const all = store.compareAndSetAll!.bind(store)
        Object.assign(store, REDIS)
        store.compareAndSetAll = writes => (writes.some(({ key }) => key === KEY) ? Promise.reject() : all(writes))
      }
      await begin('bob', 'a')
      await begin('eve', 'b')
      await silence()
      t.equal((await write('eve', 'b', later)).status, 200)
      t.match(await write('bob', 'a', 'a'), { status: 409, text: `eve has deployed version ${later}, which began` })
      t.equal(await version(), later)
    }
  })

t.test('a rollback does not wait, and no open deployment undoes it', async t => {
  const { begin, write, send, version } = await world(t)
  await begin('bob', 'a')
  t.equal((await send('eve', 'POST', '/token-rollback?token=shop')).status, 200)
  t.match(await write('bob', 'a', 'a'), { status: 409, text: /eve has rolled the token back to version 1/ })
  t.equal(await version(), '1')
})

t.test('a write without a deployment does not wait, and is not replaced if it brings other code', async t => {
  const { begin, write, send } = await world(t)
  await begin('bob', 'a')
  t.equal((await send('eve', 'POST', '/token?token=shop', { ...BASE, version: 'x' })).status, 200)
  t.match(await write('bob', 'a', 'a'), { status: 409, text: /has got version x, and was last written by eve/ })
})

const REDIS = { describeShared: async () => ({ isUp: true, isWritable: true, lost: 0 }) }

for (const [name, kind] of Object.entries({ Raft: {}, Redis: REDIS }))
  t.test(`with ${name}, a deployment that waits does not undo a write that has restored the earlier code`, async t => {
    const { begin, write, turn, send, version, store } = await world(t)
    Object.assign(store, kind)
    await begin('bob', 'a')
    await begin('eve', 'b')
    await write('bob', 'a', 'a')
    await send('bob', 'POST', '/token?token=shop', { ...BASE, version: '2' })
    t.match(await write('bob', 'a', 'a'), { status: 409, text: /has got version 2/ })
    await turn('bob', 'DELETE', 'a')
    t.match(await write('eve', 'b', 'b'), { status: 409, text: /has got version 2, and was last written by bob/ })
    t.equal(await version(), '2')
  })

t.test('with tokens in Redis, a deployment goes on after a write of the token has failed', async t => {
  const { begin, write, turn, store } = await world(t)
  Object.assign(store, REDIS)
  await begin('bob', 'a')
  await begin('eve', 'b')
  const before = (await store.get('tokens/shop'))!
  await write('bob', 'a', 'a')
  // The queue has been stored, and the token is as if its write had been lost.
  await store.compareAndSet('tokens/shop', (await store.get('tokens/shop'))!.version, before.value)
  await turn('bob', 'DELETE', 'a')
  t.equal((await write('eve', 'b', 'b')).status, 200)
})

t.test('a deployment without the rights or with wrong input stores nothing', async t => {
  const { begin, send, store } = await world(t)
  t.match(await begin('sam', 'a'), { status: 403, text: /shop is owned by bob.*--name.*token in waiter-app\.yaml/ })
  const description = { ...BASE, hosts: ['shop.example.com'] }
  t.match(await begin('eve', 'a', { description }), { status: 403, text: /Not allowed to edit parameter hosts/ })
  t.equal((await begin('bob', 'a', { commit: 'main' })).status, 400)
  for (const query of ['token=shop', 'token=shop&id=short', 'id=deployment-a', 'token=a/b&id=deployment-a'])
    t.equal((await send('bob', 'POST', `/token-deployments?${query}`, {})).status, 400, query)
  t.strictSame(await Array.fromAsync(store.list('deployments/')), [])
})

t.test("a user's queues are limited, and those of killed commands are removed", async t => {
  const { begin, store } = await world(t)
  const queueAt = (heardAtMs: number) => JSON.stringify([{ id: 'killed', user: 'bob', heardAtMs }])
  await store.compareAndSet('deployments/forgotten', 0, queueAt(0))
  for (let at = 0; at < QUEUES_PER_USER_MAX; at++)
    await store.compareAndSet(`deployments/t${at}`, 0, queueAt(Date.now()))
  t.match(await begin('bob', 'a'), { status: 429, text: /WTR_TOO_MANY_DEPLOYMENTS/ })
  t.equal((await begin('eve', 'b')).status, 200)
  t.equal(await store.get('deployments/forgotten'), undefined)
})

t.test('the trials of a tag take turns among themselves, and an earlier one never replaces a later one', async t => {
  const { begin, write, send, store } = await world(t)
  const beginTrial = (id: string, tag = 'next') =>
    send('bob', 'POST', `/token-deployments?token=shop&id=deployment-${id}&tag=${tag}`, {})
  const writeTrial = (id: string) =>
    send('bob', 'PUT', `/token-tags?token=shop&tag=next&deployment=deployment-${id}`, {
      description: { ...BASE, version: id },
    })
  await begin('bob', 'token')
  for (const tag of ['next', 'other']) t.equal((await beginTrial('a', tag)).text, '{"ahead":[]}', tag)
  t.equal((await beginTrial('a', 'No/tag')).status, 400)
  await beginTrial('b')
  t.match(await writeTrial('b'), { status: 409, text: /WTR_DEPLOYMENT_WAITS/ })
  t.equal((await write('bob', 'token', '3')).status, 200)
  const { key, value, version } = (await store.get(`${KEY}/next`))!
  const [first, second] = JSON.parse(value)
  await store.compareAndSet(key, version, JSON.stringify([{ ...first, heardAtMs: Date.now() - 60_000 }, second]))
  t.equal((await writeTrial('b')).status, 200)
  t.match(await writeTrial('a'), { status: 409, text: /bob has deployed version b, which began later/ })
  await send('bob', 'DELETE', '/token-tags?token=shop&tag=next')
  t.match(await writeTrial('b'), { status: 409, text: /the tag next has been removed/ })
})
