import t from 'tap'
import {
  createServicesConfig,
  createSimpleEntitlements,
  findHeldTokens,
  findTokenKeyProblems,
  refuseCallee,
  refuseCaller,
  type TokenRecord,
  versionIdOf,
} from '../src/index.ts'

const entitlements = createSimpleEntitlements(['admin'], undefined, { administratorsActForOthers: true })
const OPEN = { 'permitted-user': '*', authentication: 'disabled' }
const tokenOf = (keys: object): TokenRecord =>
  ({ cmd: 'serve', cpus: 1, mem: 64, version: '1', owner: 'alice', 'run-as-user': 'alice', ...keys }) as TokenRecord
const lookUp = (tokens: Record<string, TokenRecord>) => ({
  findLive: (name: string) => tokens[name],
  entitlements,
  config: createServicesConfig(),
})

function withTag(keys: object, isOpen: boolean, earlier: object = {}): TokenRecord {
  const write = tokenOf({ ...keys, version: '0', ...earlier })
  const live = [{ name: 'v1', id: versionIdOf(write), write, 'is-open': isOpen }]
  return tokenOf({ ...keys, 'version-tags': { live, ended: [] } })
}

t.test('a link admits the services of those owners who may call the callee', async t => {
  const everybody = { 'permitted-user': '*' }
  const former = tokenOf({ ...everybody, version: '0' })
  const byId = `api---${versionIdOf(former)}`
  const cases: [what: string, target: string, callee: TokenRecord, admitted: string][] = [
    ['private', 'api', tokenOf({}), 'alice'],
    ['private, with an editor', 'api', tokenOf({ editor: 'bob' }), 'alice'],
    ['internal', 'api', tokenOf({ internal: true }), 'alice'],
    ['internal, without a login', 'api', tokenOf({ ...OPEN, internal: true }), 'alice bob admin'],
    ['for one user', 'api', tokenOf({ 'permitted-user': 'bob' }), 'bob'],
    ['for all logins', 'api', tokenOf(everybody), 'alice bob admin'],
    ['a copy for each caller', 'api', tokenOf({ 'run-as-user': '*' }), 'alice'],
    ['without a user, with variables', 'api', tokenOf({ 'run-as-user': undefined, env: { A: '1' } }), 'alice'],
    ['an open tag', 'api---v1', withTag({}, true), 'alice'],
    ['a closed tag', 'api---v1', withTag({ ...everybody, editor: 'bob' }, false), ''],
    ['the id of a former version', byId, tokenOf({ ...everybody, previous: former }), ''],
    ['the id of a closed tag', byId, withTag(everybody, false), ''],
    ['the id of an open tag', byId, withTag(everybody, true), 'alice bob admin'],
    ['a missing tag', 'api---v2', withTag(everybody, true), ''],
  ]
  for (const [what, target, api, admitted] of cases) {
    const owners = ['alice', 'bob', 'admin'].filter(owner => !refuseCallee(target, owner, lookUp({ api })))
    t.equal(owners.join(' '), admitted, what)
  }
  const impostor = { api: withTag({}, true), 'api---v1': tokenOf({ owner: 'bob', ...everybody }) }
  t.ok(refuseCallee('api---v1', 'alice', lookUp(impostor)), 'no token stands in for a tag')
})

t.test('a claim counts while its token has the link and the owner', async t => {
  const claim = { caller: 'front', owner: 'alice', serviceId: 'id', target: 'api---v1' }
  const refuse = (keys: object) => refuseCaller(claim, lookUp({ front: tokenOf(keys) }))
  t.equal(refuse({ links: { API: 'api---v2' } }), undefined, 'during a move to another tag')
  t.match(refuse({ links: { API: 'other' } }), 'has no link to api')
  t.match(refuse({ links: { API: 'api' }, owner: 'bob' }), 'has changed its owner')
  t.match(refuse({ links: { API: 'api' }, 'wakes-confirmed': false }), 'come from a former owner')
  t.match(refuseCaller(claim, lookUp({})), 'has no link to api')
})

t.test('a link to a tag holds that version, and the callees of that version', async t => {
  const { findLive } = lookUp({
    front: tokenOf({ links: { API: 'api---v1' } }),
    api: withTag({ links: { NEXT: 'new' } }, true, { links: { NEXT: 'old' } }),
    old: tokenOf({ links: { BACK: 'front' } }),
    new: tokenOf({}),
  })
  t.strictSame([...findHeldTokens('front', findLive, entitlements).held], ['api---v1', 'old'])
})

t.test('links takes only variables that the application may set, and names of tokens', async t => {
  t.strictSame(findTokenKeyProblems({ links: { API_URL: 'api---v1' } }), [])
  for (const links of [['api'], { PORT: 'api' }, { 'a.b': 'api' }, { API: 'a,b' }, { API: '^SERVICE-ID#a' }])
    t.equal(findTokenKeyProblems({ links }).length, 1, JSON.stringify(links))
})
