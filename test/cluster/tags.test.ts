// The tags of an object on the shared installation. `tag-story.test.ts` has the long run.
import t from 'tap'
import { findWaiter, kubectl } from './fixture.ts'
import { applyVersion, listPods } from './tagged-object.ts'

const NAMESPACE = process.env.WAITER_NAMESPACE ?? 'waiter'
const TEAM = NAMESPACE === 'waiter' ? 'team' : `${NAMESPACE}-team`

t.setTimeout(300_000)

t.test("a tag's version runs with the Secret and the account of its object", { timeout: 300_000 }, async t => {
  const { routersUrl, key } = await findWaiter(NAMESPACE)
  const call = async (headers: object): Promise<string> => {
    const all = { authorization: `Bearer ${key}`, 'x-waiter-token': `tagged.${TEAM}`, ...headers }
    return await (await fetch(routersUrl, { headers: all })).text()
  }
  t.teardown(() => kubectl([`--namespace=${TEAM}`, 'delete', 'waitertoken,secret,serviceaccount', 'tagged']))
  await applyVersion(TEAM, 1)
  const { tags } = await applyVersion(TEAM, 2)
  t.match(tags, [{ name: 'v1', version: '1', token: `tagged---v1.${TEAM}` }])
  t.equal(await call({ 'x-waiter-token': tags[0].token }), 'secret 1')
  t.strictSame(await listPods(TEAM), [{ said: '1', account: 'tagged', isPinned: true }])
  t.equal(await call({ 'x-waiter-version': 'v1' }), 'secret 1')
  t.equal(await call({}), 'secret 2')
})
