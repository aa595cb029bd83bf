import { createSimpleEntitlements, listVersions, type TokenRecord } from '@waiter/services'
import { listOperatedServices } from '@waiter/status'
import t from 'tap'
import { complete, config, record } from './fixtures.ts'

const entitlements = createSimpleEntitlements(['root'])
const version = (name: string, more: Partial<TokenRecord> = {}): TokenRecord =>
  record({ ...complete, version: name, editor: 'eve', deleted: false, ...more })

function listOperated(requester: string, token: TokenRecord): readonly unknown[] {
  const context = { token: 'shop', requester, config, entitlements }
  const ids = listOperatedServices(token, undefined, context)
  const operated = listVersions(token, undefined, context).filter(({ serviceId = '' }) => ids.includes(serviceId))
  return operated.map(({ record }) => record.version)
}

t.test('U8 an editor operates the versions of the fixed run-as-user since the last change of owner', async t => {
  const after = (previous: TokenRecord): TokenRecord => version('2', { previous })
  for (const [story, requester, token, versions] of [
    ['the editor', 'eve', after(version('1')), ['2', '1']],
    ['another user', 'bob', after(version('1')), []],
    ['a former editor', 'bob', after(version('1', { editor: 'bob' })), []],
    ['another run-as-user', 'eve', after(version('1', { 'run-as-user': 'bob' })), ['2']],
    ['a former owner', 'eve', after(version('1', { owner: 'root' })), ['2']],
    ['no fixed user', 'eve', version('1', { 'run-as-user': '*' }), []],
    ['a user as whom the owner cannot run', 'eve', version('1', { 'run-as-user': 'bob' }), []],
    ['a deleted token', 'eve', version('1', { deleted: true }), []],
  ] as const)
    t.strictSame(listOperated(requester, token), versions, story)
})
