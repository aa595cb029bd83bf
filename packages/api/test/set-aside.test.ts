import { hash } from 'node:crypto'
import { updateRecord } from '@waiter/base'
import { STORE_PREFIXES } from '@waiter/services'
import type { AsideRow, AsideScope } from '@waiter/services/data'
import t from 'tap'
import { startTestRouter } from '../../router/test/support/started-router.ts'

const content = { files: 1, bytes: 1, changedAtMs: 0, examples: ['a.db'], keep: ['a.db'] }
const ENTRIES = [
  { id: 'former', owner: 'ann' },
  { id: 'unlabelled', startedAtMs: 15 },
  { id: 'present', owner: 'bob' },
  { id: 'unknown', startedAtMs: 5 },
].map(entry => ({ ...entry, state: 'set-aside', place: 'code', content }))
const VISIBLE = {
  alice: ENTRIES.map(({ id }) => id),
  ann: ['former', 'unlabelled'],
  bob: ['present'],
  editor: ['present'],
  stranger: [],
}

t.test("files go only to the owner who wrote them, to that owner's editor and to administrators", async t => {
  const disk = { listAside: async () => ENTRIES, packAside: async () => 'transfer', readAside: async () => '' }
  const members = async () => ({ members: [{ hostId: 'a', nodeId: 'a-1', address: '' }], hosts: [] })
  const keys = Object.keys(VISIBLE).map(principal => ({ principal, sha256: hash('sha256', `key-of-${principal}`) }))
  const { call, store } = await startTestRouter(t, {
    cluster: { members, diskOf: () => disk } as never,
    authentication: {
      authenticator: { kind: 'api-keys', keys },
      secrets: ['a secret of this test'],
      clusterName: 'waiter',
      cookie: { maxAgeSecs: 60, sameSite: 'lax' },
    },
  })
  const previous = { cmd: 'serve', owner: 'ann', 'last-update-time': 10 }
  const token = { cmd: 'serve', owner: 'bob', editor: 'editor', 'last-update-time': 20, previous }
  await updateRecord({
    store,
    key: `${STORE_PREFIXES.tokens}shop`,
    update: () => JSON.stringify(token),
    busy: 'give-up',
  })
  for (const [user, ids] of Object.entries<readonly string[]>(VISIBLE)) {
    const headers = { authorization: `Bearer key-of-${user}` }
    const { entries } = JSON.parse((await call({ path: '/set-aside?token=shop', headers })).text)
    t.strictSame(
      entries.map(({ id }: AsideRow) => id),
      ids,
      user,
    )
    const { status } = await call({ path: '/set-aside/archive?token=shop&id=former', headers })
    t.equal(status, ids.includes('former') ? 200 : 404)
  }
  const order = { method: 'POST', path: '/set-aside/recovery?token=shop&id=former' }
  t.equal((await call({ ...order, headers: { authorization: 'Bearer key-of-ann' } })).status, 403)
  t.equal((await call({ ...order, headers: { authorization: 'Bearer key-of-bob' } })).status, 404)
})

t.test('hosts skip the directories of tools only if the client asks for that', async t => {
  const asked: unknown[] = []
  const listAside = async (_token: string, _users: string[], { skipsTools }: AsideScope) => {
    asked.push(skipsTools)
    return []
  }
  const members = async () => ({ members: [{ hostId: 'a', nodeId: 'a-1', address: '' }], hosts: [] })
  const { call } = await startTestRouter(t, { cluster: { members, diskOf: () => ({ listAside }) } as never })
  for (const more of ['', '&skip-tools=false', '&skip-tools=true']) await call({ path: `/set-aside?token=shop${more}` })
  t.strictSame(asked, [false, false, true])
})
