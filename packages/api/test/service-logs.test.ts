import { hash } from 'node:crypto'
import t, { type Test } from 'tap'
import { startTestRouter } from '../../router/test/support/started-router.ts'

const BASE = { cmd: 'serve', cpus: 1, mem: 64, version: '1' }
const keys = ['alice', 'bob', 'eve'].map(user => ({ principal: user, sha256: hash('sha256', user) }))
const as = (user: string) => ({ authorization: `Bearer ${user}` })

/** Bob owns the token, and Alice is an administrator. Each service has logged its own id. */
async function world(t: Test) {
  const { call, json, link } = await startTestRouter(t, {
    authentication: {
      authenticator: { kind: 'api-keys', keys },
      secrets: ['a secret of this test'],
      clusterName: 'waiter',
      cookie: { maxAgeSecs: 60, sameSite: 'lax' },
    },
  })
  link.readOutput = async ({ serviceIds }) => ({
    chunks: serviceIds.map(id => ({
      position: 1,
      timeMs: 1,
      serviceId: id,
      instanceId: id,
      stream: 'stdout',
      text: id,
    })),
    positions: [],
    isCut: false,
    warnings: [],
  })
  return {
    link,
    /** @returns the id of Bob's service */
    write: async (body: object): Promise<string> => {
      await call({ method: 'POST', path: '/token?token=shop', headers: as('bob'), body: JSON.stringify(body) })
      return (await call({ path: '/service-id?latest=true', headers: { ...as('bob'), 'x-waiter-token': 'shop' } })).text
    },
    read: async (user: string, query = ''): Promise<string[]> => {
      const { lines } = await json({ path: `/logs?token=shop${query}`, headers: as(user) })
      return lines.map(({ text }: { text: string }) => text)
    },
  }
}

t.test("without run-as-user, an administrator reads the owner's idle service, and others do not", async t => {
  const { write, read } = await world(t)
  const id = await write(BASE)
  t.strictSame(await read('bob'), [id])
  t.ok((await read('alice')).includes(id))
  t.notOk((await read('eve')).includes(id))
})

t.test('an incomplete version does not hide the logs of earlier ones', async t => {
  const { write, read } = await world(t)
  const id = await write(BASE)
  await write({ cmd: 'serve' })
  t.strictSame(await read('bob'), [id])
})

t.test('a version that is written during a read is included in the response', async t => {
  const { link, write, read } = await world(t)
  const ids = [await write(BASE)]
  const { readOutput } = link
  link.readOutput = async query => {
    link.readOutput = readOutput
    ids.unshift(await write({ ...BASE, version: '2' }))
    return await readOutput(query)
  }
  // The pinned service of the replaced version comes last.
  t.strictSame((await read('bob', '&cursor=start')).slice(0, -1), ids)
})
