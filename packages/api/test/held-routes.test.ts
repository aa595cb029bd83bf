import { createHash } from 'node:crypto'
import { createSimpleEntitlements } from '@waiter/services'
import type { Settings } from '@waiter/status/diagnosis'
import t from 'tap'
import { detailsOfView } from '../../router/test/support/service-details.ts'
import { exampleView, startTestRouter } from '../../router/test/support/started-router.ts'

const ROUTE = 'GET /private-report'
const TOKEN = {
  cmd: 'serve',
  cpus: 1,
  mem: 64,
  version: '1',
  editor: 'eve',
  'run-as-user': 'alice',
  'permitted-user': '*',
}
const keys = ['alice', 'bob', 'eve', 'root'].map(principal => ({
  principal,
  sha256: createHash('sha256').update(`key of ${principal}`).digest('hex'),
}))
const as = (user: string): Record<string, string> => ({
  authorization: `Basic ${Buffer.from(`${user}:key of ${user}`).toString('base64')}`,
})

t.test('only those who may read the logs see the routes that Waiter holds back', async t => {
  const { call, link } = await startTestRouter(t, {
    entitlements: createSimpleEntitlements(['root']),
    authentication: {
      authenticator: { kind: 'api-keys', keys },
      secrets: ['a secret of this test'],
      clusterName: 'waiter',
      cookie: { maxAgeSecs: 60, sameSite: 'lax' },
    },
  })
  const body = JSON.stringify(TOKEN)
  const { etag } = (await call({ method: 'POST', path: '/token?token=shop', headers: as('alice'), body })).headers
  const { text: id } = await call({ path: '/service-id', headers: { ...as('alice'), 'x-waiter-token': 'shop' } })
  const hold = { evidence: 'queue', routes: [ROUTE], atMost: 3, waiting: 9 } as const
  const settings = { 'concurrency-level': 250, 'max-instances': 20 } as Settings
  const facts = { hasCauses: true, settings, overridden: [], failures: {}, capacity: { hold } } as const
  const running = detailsOfView(exampleView('waiter-service-alone')).status
  const alone = { ...running, user: 'alice', version: '1', sources: [], waiting: 9, facts, envOwners: [] }
  const shared = { ...alone, id: 'waiter-service-shared', envOwners: ['carol'] }
  const changed = [alone, shared, { ...alone, id, sources: [{ token: 'shop', version: String(etag) }] }]
  link.readStatus = async () => ({ epoch: 'a', revision: 1, changed, removed: [], moreFollows: false })
  link.explainServices = async ids =>
    changed
      .filter(one => ids.includes(one.id))
      .map(status => ({ status, instances: [], decisions: [], events: [], coldStarts: [] }))
  for (const [name, readers] of [
    ['shop', ['alice', 'eve', 'root']],
    [alone.id, ['alice', 'root']],
    [shared.id, ['root']],
  ] as const)
    for (const path of ['/overview', '/explain']) {
      const informed: string[] = []
      for (const { principal } of keys) {
        const { text } = await call({ path: `${path}?name=${name}`, headers: as(principal) })
        t.match(text, 'Waiter holds 9 requests back')
        if (text.includes(ROUTE)) informed.push(principal)
      }
      t.strictSame(informed, readers, `${path} of ${name}`)
    }
})

t.test('an explanation has the level and the deciding rule of auto-tune', async t => {
  const { call, link } = await startTestRouter(t)
  const { status } = detailsOfView(exampleView('waiter-service-tuned'))
  const rule = { name: 'knee', reason: 'More requests in flight only made the answers slower.' }
  link.readStatus = async () => ({ epoch: 'a', revision: 1, changed: [status], removed: [], moreFollows: false })
  const explain = async (more: object) => {
    link.explainServices = async () => [{ status, instances: [], decisions: [], events: [], coldStarts: [], ...more }]
    return JSON.parse((await call({ path: `/explain?name=${status.id}` })).text)
  }
  const reason = 'auto-tune gives an instance 8 requests at once, because further ones only queued inside it.'
  t.hasStrict(await explain({ level: { value: 8, source: 'measured' }, rule, newestFirst: 'queue-grows' }), {
    level: { requests: 8, source: 'measured', reason },
    rule,
    order: { cause: 'queue-grows' },
  })
  const { level, rule: absent } = await explain({})
  t.strictSame([level, absent], [undefined, undefined], 'the leader may report neither')
})
