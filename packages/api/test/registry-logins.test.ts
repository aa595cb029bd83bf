import { STORE_PREFIXES } from '@waiter/services'
import t, { type Test } from 'tap'
import { authenticateByName } from '../../router/test/support/api-keys.ts'
import { startTestRouter } from '../../router/test/support/started-router.ts'

const PASSWORD = 'hunter2 of bob'

async function begin(t: Test) {
  const { call, store } = await startTestRouter(t, {
    authentication: authenticateByName(['bob', 'eve']),
  })
  const ask = (method: string, query: string, body?: object, user = 'bob') =>
    call({
      method,
      path: `/registry-logins?${query}`,
      headers: { authorization: `Bearer ${user}` },
      ...(body && { body: JSON.stringify(body) }),
    })
  return { ask, store }
}

t.test('a login is stored encrypted, listed without its password, and removed', async t => {
  const { ask, store } = await begin(t)
  const written = await ask('POST', 'registry=Index.Docker.io', { username: 'robot', password: PASSWORD })
  const listed = await ask('GET', '')
  t.match(JSON.parse(listed.text), {
    owner: 'bob',
    logins: [{ registry: 'docker.io', username: 'robot', 'last-update-user': 'bob', readable: true }],
  })
  const stored = await store.get(`${STORE_PREFIXES.registryLogins}bob`)
  t.match(stored?.value, '"sealed"')
  for (const text of [written.text, listed.text, stored?.value]) t.notMatch(text, 'hunter2')
  t.strictSame(JSON.parse((await ask('GET', '', undefined, 'eve')).text), { owner: 'eve', logins: [] })
  t.equal((await ask('GET', 'owner=bob', undefined, 'eve')).status, 403)
  t.equal((await ask('DELETE', 'registry=docker.io')).status, 200)
  t.equal(await store.get(`${STORE_PREFIXES.registryLogins}bob`), undefined)
  t.match(await ask('DELETE', 'registry=docker.io'), { status: 404, text: 'bob has no login for docker.io' })
})

t.test('bad input gets an error that does not quote the password', async t => {
  const { ask } = await begin(t)
  const cases = [
    ['registry=https://ghcr.io', { username: 'a', password: PASSWORD }, 'must be a host'],
    ['', { username: 'a', password: PASSWORD }, 'must be a host'],
    ['registry=ghcr.io', { username: `a:${PASSWORD}`, password: 'x' }, 'The username must'],
    ['registry=ghcr.io', { username: 'a', password: PASSWORD.repeat(1_000) }, 'The password must'],
    ['registry=ghcr.io', { username: 'a', [PASSWORD]: 'x' }, 'The body must'],
  ] as const
  for (const [query, body, message] of cases) {
    const answer = await ask('POST', query, body)
    t.match(answer, { status: 400, text: message })
    t.notMatch(answer.text, 'hunter2')
  }
})
