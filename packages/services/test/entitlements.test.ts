import { createSimpleEntitlements, createUserNames } from '@waiter/services'
import t from 'tap'
import { complete, post, posted, record } from './fixtures.ts'

t.test('U1 maps principals to user names', async t => {
  const rows: [principal: string, ofCorp: string][] = [
    ['alice', 'alice'],
    ['alice@corp.example', 'alice'],
    ['alice@CORP.example', 'alice'],
    ['alice@other.example', 'alice@other.example'],
    ['alice@other.example@corp.example', 'alice@other.example@corp.example'],
    ['http/host@corp.example', 'http/host@corp.example'],
    ['root@other.example', 'root@other.example'],
    ['root@corp.example', 'root'],
    ['*@corp.example', '*@corp.example'],
    ['@corp.example', '@corp.example'],
  ]
  for (const [principal, ofCorp] of rows) {
    t.equal(createUserNames(undefined)(principal), principal, `${principal} keeps the whole name`)
    t.equal(createUserNames('corp.example')(principal), ofCorp, `${principal}, with a trusted domain`)
  }
})

t.test('U2 recognizes administrators', async t => {
  const principals = ['ada', 'ada@corp.example', 'ada@evil.example', 'eve@corp.example', 'eve@evil.example', 'eve']
  const rows: [entry: string, domain: string | undefined, who: string[]][] = [
    ['ada', undefined, ['ada']],
    ['ada@corp.example', undefined, ['ada@corp.example']],
    ['ada', 'corp.example', ['ada', 'ada@corp.example']],
    ['ada@CORP.example', 'corp.example', ['ada', 'ada@corp.example']],
    ['ada@evil.example', 'corp.example', ['ada@evil.example']],
  ]
  for (const [entry, domain, who] of rows) {
    const { mayAdminister, mayManageToken, mayRunAs } = createSimpleEntitlements([entry], domain)
    const story = `${entry} with ${domain}`
    t.strictSame(principals.filter(mayAdminister), who, story)
    for (const may of [mayManageToken, mayRunAs])
      t.strictSame(
        principals.filter(one => may(one, 'somebody')),
        who,
        story,
      )
  }
})

t.test('users of other domains are distinct, with or without a trusted domain', async t => {
  const owned = record({ ...complete, owner: 'alice' })
  const body = { ...complete, version: 'v2' }
  const change = (requester: string, domain?: string) =>
    post({ existing: owned, body, requester, entitlements: createSimpleEntitlements([], domain) })
  t.match(change('alice@other.example'), { ok: false, error: { status: 403 } })
  t.ok(change('alice@corp.example', 'corp.example').ok)
  t.match(change('alice@other.example', 'corp.example'), { ok: false, error: { status: 403 } })
})

t.test("sharing an administrator's user name grants no privileges", async t => {
  const entitlements = createSimpleEntitlements(['ada'])
  const hers = record({ ...complete, owner: 'ada', 'run-as-user': 'robot' })
  const body = { ...complete, 'run-as-user': 'robot', cmd: 'other' }
  t.equal(posted({ existing: hers, body, requester: 'ada', entitlements }).kind, 'updated')
  const refusal = post({ existing: hers, body, requester: 'ada@evil.example', entitlements })
  t.match(refusal, { ok: false, error: { status: 403, message: /is owned by ada;/ } })
})

t.test('W10 a user who gives a token away cannot make it run as the new owner', async t => {
  const existing = record({ ...complete, owner: 'bob', 'run-as-user': 'bob' })
  const entitlements = createSimpleEntitlements(['root'], undefined, { administratorsActForOthers: true })
  const gift = (runAsUser: string, requester = 'bob') =>
    post({ existing, body: { ...complete, owner: 'alice', 'run-as-user': runAsUser }, requester, entitlements })
  t.match(gift('alice'), { ok: false, error: { status: 403, message: /'bob' cannot run as user 'alice'/ } })
  t.ok(gift('*').ok)
  t.ok(gift('alice', 'root').ok, 'an administrator who may act for others can')
})
