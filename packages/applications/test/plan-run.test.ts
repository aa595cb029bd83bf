import { nameObjectTask, nameProofPod, planRun, refuseRun } from '@waiter/applications'
import { createSimpleEntitlements, type TokenRecord } from '@waiter/services'
import t from 'tap'
import { complete, config, record } from '../../services/test/fixtures.ts'

const entitlements = createSimpleEntitlements(['root'])
const as = (requester: string) => ({ token: 'shop', requester, config, entitlements })
const write = (fields: Partial<TokenRecord>) =>
  record({ ...complete, owner: 'alice', editor: 'carol', 'run-as-user': 'alice', 'permitted-user': '*', ...fields })

t.test('TA1 those who may change the command may run one, and without a fixed user only the owner', async t => {
  const allowed = (token: TokenRecord) =>
    ['alice', 'bob', 'carol', 'root'].filter(user => refuseRun(token, as(user)) === undefined)
  t.strictSame(allowed(write({})), ['alice', 'carol', 'root'])
  t.strictSame(allowed(write({ 'run-as-user': '*' })), ['alice'])
  t.strictSame(allowed(write({ 'run-as-user': 'bob' })), [], 'nobody runs as a user that the owner may not be')
})

t.test("TA2 a command runs as the token's user, and never with a former owner's version", async t => {
  const latest = write({ version: 'latest' })
  const cases = [
    [{}, 'wanted'],
    [{ owner: 'bob' }, 'latest'],
    [{ 'run-as-user': 'bob' }, 'latest'],
  ] as const
  for (const [changes, version] of cases)
    t.match(planRun(latest, write({ version: 'wanted', ...changes }), as('carol')), {
      value: { definition: { effective: { version, 'run-as-user': 'alice' } } },
    })
})

t.test('TA3 no name allows the command of an object, and a proof holds for one user and key', async t => {
  const owner = 'namespace team'
  const token = write({ owner, 'run-as-user': owner, 'kubernetes-object': 'uid' })
  for (const user of ['root', 'carol', owner])
    t.match(refuseRun(token, { ...as(user), token: 'shop.team' }), {
      status: 409,
      message: /pods\/exec in the namespace team/,
    })
  const ids = [nameObjectTask('alice', 'a'), nameObjectTask('alice', 'b'), nameObjectTask('bob', 'a')]
  t.equal(new Set(ids.map(nameProofPod)).size, 3)
})
