import {
  authorizeRequest,
  createSimpleEntitlements,
  decideTokenDelete,
  descriptionKey,
  endTag,
  explainUnpinned,
  findVersion,
  isOpenVersion,
  isSelectorInUse,
  joinVersionName,
  keptWritesOf,
  listTagsAtStake,
  ordinaryIdOf,
  pinnedVersionOf,
  planPromotion,
  refuseAddress,
  refuseSecretsOfPinned,
  refuseVersion,
  setTag,
  splitVersionName,
  TAGS_PER_TOKEN_MAX,
  type TagWish,
  type TokenRecord,
  tagsOf,
  tokenEtag,
  versionIdOf,
  versionUrls,
  warnOfTags,
} from '@waiter/services'
import * as fc from 'fast-check'
import t from 'tap'
import { complete, config, post, posted, refused, resolve, resolved } from './fixtures.ts'

const entitlements = createSimpleEntitlements(['root'])
const releaseOf = (n: number): string => `sha256:${String(n).repeat(64).slice(0, 64)}`
const labelOf = (n: number): string => releaseOf(n).slice(7, 19)
const code = (n: number, more = {}) => ({ ...complete, release: releaseOf(n), version: labelOf(n), ...more })
const CHOSEN = { keep: ['up'], 'data-directory': true, 'single-instance': false }
const UPLOADS = { ...CHOSEN, 'automatic-keys': CHOSEN }
const ONE = { 'max-instances': 1, 'fallback-period-secs': 0, 'stale-timeout-mins': 0 }
let nowMs = 1_800_000_000_000

function write(existing: TokenRecord | undefined, ...bodies: object[]): TokenRecord {
  let record = existing
  for (const body of bodies)
    record = posted({ token: 'shop', existing: record, body: body as never, nowMs: ++nowMs }).record
  return record!
}

const presentOf = (record: TokenRecord, rollout?: object) => ({
  token: 'shop',
  record,
  rollout: rollout as never,
  config,
})
const tryTag = (record: TokenRecord, wish: TagWish, holder?: string) =>
  setTag(wish, { ...presentOf(record), user: 'alice', nowMs: ++nowMs, findHostHolder: () => holder })

function tag(record: TokenRecord, wish: TagWish): TokenRecord {
  const tagged = tryTag(record, wish)
  if (!tagged.ok) throw new Error(tagged.error.message)
  return tagged.value
}

const ask = (shop: TokenRecord, selector: string, more = {}) => ({
  tokens: { shop },
  with: { 'x-waiter-token': `shop---${selector}` },
  requester: 'alice',
  ...more,
})

t.test('the names of versions', async t => {
  for (const [base, selector, name] of [
    ['shop', 'v1', 'shop---v1'],
    ['shop.example.com', 'old-api', 'shop---old-api.example.com'],
    ['a---b.localhost', '0123456789', 'a---b---0123456789.localhost'],
    ['shop-', 'v1', 'shop----v1'],
  ] as const) {
    t.equal(joinVersionName(base, selector), name)
    t.strictSame(splitVersionName(name), { base, selector })
  }
  for (const name of ['shop', 'shop--v1', '---v1', 'shop---', 'shop---1x', 'shop.a---v1.com', 'shop---a--b'])
    t.equal(splitVersionName(name), undefined, name)
  const hosts = ['shop.localhost:9091/', 'shop.apps.example.com/api', 'example.com/', 'example.co.uk/', 'taken.a.com/']
  const urls = [...hosts, 'shop.apps.svc.cluster.local/', `${'s'.repeat(59)}.a.com/`].map(host => `http://${host}`)
  t.strictSame(
    versionUrls(urls, 'v1', host => host.startsWith('taken')),
    ['http://shop---v1.localhost:9091/', 'http://shop---v1.apps.example.com/api'],
  )
})

t.test('an id names code and settings, and not who may call', async t => {
  const id = versionIdOf(code(1))
  t.equal(id, '4383c7c0a2', 'callers keep ids, so the hash stays')
  t.equal(versionIdOf(code(1, { 'permitted-user': 'bob', authentication: 'disabled', hosts: ['a.com'] })), id)
  t.not(versionIdOf(code(1, { env: { A: '1' } })), id)
})

t.test('an earlier version runs as a service of its own, with the present access and no minimum', async t => {
  const own = { env: { A: 'old' }, 'min-instances': 3, 'idle-timeout-mins': 0, 'routing-mode': 'headless' }
  const first = write(undefined, code(1, { ...own, 'permitted-user': '*', authentication: 'disabled' }))
  const shop = { ...write(first, code(2, { 'permitted-user': 'bob', 'queue-timeout-ms': 7 })), 'secrets-id': 'today' }
  const id = versionIdOf(first)
  const old = resolved(ask(shop, id))
  t.match(old.effective, { release: releaseOf(1), 'permitted-user': 'bob', authentication: 'standard' })
  t.match(old.effective, { 'min-instances': 0, 'idle-timeout-mins': 30, 'routing-mode': 'default' })
  t.match(old.core.env, { A: 'old', WAITER_SECRETS_ID: 'today' })
  t.equal(old.timeouts.queueTimeoutMs, 7)
  t.strictSame(pinnedVersionOf(old.core), { token: 'shop', id, runsReleaseStep: false })
  t.strictSame(old.reference, [{ token: `^SERVICE-ID#${old.serviceId}`, version: '' }], 'no token leads to it')
  const ordinary = resolved({ tokens: { shop: first }, host: 'shop' })
  t.equal(ordinaryIdOf(old.definition), ordinary.serviceId, 'it keeps the digest of its image')
  const latest = resolved({ tokens: { shop }, host: 'shop' })
  t.equal(resolved(ask(shop, versionIdOf(shop))).serviceId, latest.serviceId, 'the latest version runs only once')
  t.equal(resolved({ tokens: { shop }, host: 'shop.localhost', hostSelector: id }).serviceId, old.serviceId)
  t.match(post({ body: { ...complete, env: { WAITER_PINNED_VERSION: id } } }), { ok: false }, 'nobody forges the mark')
})

t.test('x-waiter-version', async t => {
  const [one, other] = [code(1), code(1, { mem: 512 })]
  const shop = tag(write(undefined, one, other, code(2)), { name: 'v1', version: versionIdOf(one) })
  const image = write(undefined, complete, { ...complete, version: 'v2' })
  const outcome = (token: TokenRecord, value: string, more = {}): string => {
    const result = resolve(ask(token, '', { with: { 'x-waiter-token': 'shop', 'x-waiter-version': value, ...more } }))
    if (!result.ok) return result.error.kind
    return result.value.discovery.version?.found?.id ?? `relabelled ${result.value.core.release ?? 'command'}`
  }
  t.equal(outcome(shop, labelOf(1)), versionIdOf(other), 'a label selects the newest of its versions')
  t.equal(outcome(shop, 'v1'), versionIdOf(one))
  t.equal(outcome(shop, versionIdOf(one)), versionIdOf(one))
  t.equal(outcome(shop, labelOf(7)), 'version-gone')
  t.equal(outcome(endTag(shop, { name: 'v1', time: 0, cause: 'removed' })!, 'v1'), 'version-gone')
  t.equal(outcome(shop, 'v11'), 'version-gone', 'a typing error does not get the latest code')
  t.equal(outcome(tag(image, { name: 'old' }), 'olt'), 'version-gone')
  t.equal(outcome(shop, labelOf(1), { 'x-waiter-mem': '300' }), `relabelled ${releaseOf(2)}`)
  t.equal(outcome(image, 'v1'), 'relabelled command', 'without a release, the label may select the code')
  const trial = tag(shop, { name: 'try', trial: write(shop, code(2, { mem: 300 })) })
  t.equal(outcome(trial, labelOf(2)), versionIdOf(code(2)), 'a closed trial takes no label')
  const described = ask(shop, '', { with: { 'x-waiter-token': 'shop---v1', 'x-waiter-mem': '300' } })
  t.match(refused(described).message, 'cannot be combined')
})

t.test('U10 an open tag gives no copy of the values that its token has dropped since', async t => {
  const { 'run-as-user': _, ...own } = { ...complete, 'permitted-user': '*' }
  const first = write(undefined, { ...own, env: { KEY: 'of alice' } })
  const tagged = tag(first, { name: 'v1' })
  const mayUse = (requester: string, now: object = {}): boolean => {
    const shop = write(tagged, { ...own, version: 'later', ...now })
    return authorizeRequest(resolved(ask(shop, 'v1', { requester })), requester, entitlements).ok
  }
  t.strictSame([mayUse('alice'), mayUse('bob'), mayUse('bob', { 'run-as-user': '*' })], [true, false, true])
})

t.test('who may use a version', async t => {
  const users = [undefined, 'stranger', 'bob', 'ed', 'alice', 'root']
  const allowed = (access: object, wish?: Omit<TagWish, 'name'>): string => {
    const first = write(undefined, code(1, { 'permitted-user': '*', authentication: 'disabled' }))
    const shop = write(wish ? tag(first, { name: 'v1', ...wish }) : first, code(2, { editor: 'ed', ...access }))
    const mayUse = (requester: string | undefined): boolean => {
      const descriptor = resolved(ask(shop, versionIdOf(first), { requester }))
      if (requester === undefined) return descriptor.isAuthenticationDisabled
      return authorizeRequest(descriptor, requester, entitlements).ok
    }
    return users
      .filter(mayUse)
      .map(user => user ?? 'anonymous')
      .join(' ')
  }
  const open = { 'permitted-user': '*', authentication: 'disabled' }
  t.equal(allowed(open), 'ed alice root')
  t.equal(allowed(open, { isOpen: false }), 'ed alice root')
  t.equal(allowed(open, {}), 'anonymous stranger bob ed alice root')
  t.equal(allowed({ 'permitted-user': '*' }), 'ed alice root')
  t.equal(allowed({ 'permitted-user': '*' }, {}), 'stranger bob ed alice root')
  t.equal(allowed({ 'permitted-user': 'bob' }), '', 'managing the token is not enough')
  t.equal(allowed({ 'permitted-user': 'bob' }, {}), 'bob')
  t.equal(allowed({ 'permitted-user': 'alice' }), 'alice')
})

t.test('versions that may not run', async t => {
  const data = { 'data-directory': true, 'single-instance': false }
  const line = "flock .release-lock sh -c 'test -e .release-done' x; serve"
  const step = { 'release-cmd': 'migrate' }
  const cases: readonly (readonly [string, object, object, RegExp | undefined, RegExp | undefined])[] = [
    ['plain', code(1), code(2), undefined, undefined],
    ['single now', code(1), code(2, { 'single-instance': true }), /single-instance/, /single-instance/],
    ['a shared directory', code(1, data), code(2, data), undefined, undefined],
    ['a lost directory', code(1, data), code(2), /data directory/, /data directory/],
    ['kept paths', code(1, { ...data, keep: ['up'] }), code(2, { ...data, keep: ['up'] }), undefined, undefined],
    ['a later path', code(1), code(2, UPLOADS), undefined, undefined],
    ['a path that Waiter had chosen', code(1, UPLOADS), code(2, { keep: [] }), undefined, undefined],
    ['a lost path', code(1, { ...data, keep: ['up'] }), code(2, data), /keeps up, and/, /keeps up, and/],
    ['no release', complete, code(2, UPLOADS), /runs a command/, /runs a command/],
    ['one instance', code(1), code(2, ONE), /--max-instances 2/, /--max-instances 2/],
    [
      'the same files',
      code(1, { ...data, keep: ['up'] }),
      code(1, { ...data, keep: ['up'], mem: 9 }),
      undefined,
      undefined,
    ],
    ['a release line', code(1, { cmd: line }), code(2), /release line/, /release line/],
    ['a migration', code(1, step), code(2, step), /may have migrated/, undefined],
    ['a first migration', code(1), code(2, step), /may have migrated/, undefined],
    ['the same migration', code(1, step), code(1, { ...step, mem: 9 }), undefined, undefined],
  ]
  for (const [name, before, after, untagged, tagged] of cases) {
    const first = write(undefined, before)
    for (const [start, expected] of [
      [first, untagged],
      [tag(first, { name: 'v1' }), tagged],
    ] as const) {
      const shop = write(start, { ...after, 'migrate-under-tags': ['v1'] })
      const reason = refuseVersion(findVersion(shop, versionIdOf(first))!, presentOf(shop))
      if (expected === undefined) t.equal(reason, undefined, name)
      else t.match(reason, expected, name)
      t.equal(refuseVersion(findVersion(shop, versionIdOf(shop))!, presentOf(shop)), undefined, `${name}: the latest`)
    }
  }
  const shop = write(undefined, code(1), code(2))
  const rollout = { withdrawn: [{ key: descriptionKey(shop), reason: 'It crashed.' }] }
  t.match(refuseVersion(findVersion(shop, versionIdOf(shop))!, presentOf(shop, rollout)), 'withdrawn. It crashed.')
  const migrated = tag(shop, { name: 'try', trial: write(shop, code(3, step)), runsReleaseStep: true })
  const ended = endTag(migrated, { name: 'try', time: 0, cause: 'removed' })!
  t.match(refuseVersion(findVersion(ended, versionIdOf(code(1)))!, presentOf(ended)), 'may have migrated')
  const fallback = { token: code(0, { 'single-instance': true }) }
  const standingIn = presentOf(shop, { ...rollout, latest: { token: shop, key: descriptionKey(shop) }, fallback })
  t.match(refuseVersion(findVersion(shop, versionIdOf(code(1)))!, standingIn), 'single-instance')
})

t.test('a pinned service has the paths that its token keeps now, and ends when those change', async t => {
  const before = write(tag(write(undefined, code(1)), { name: 'v1' }), code(2))
  const after = write(before, code(3, UPLOADS))
  const [stale, fresh] = [before, after].map(shop => resolved(ask(shop, 'v1')).core)
  t.has(fresh, { release: releaseOf(1), keep: ['up'], 'data-directory': true })
  t.strictSame(
    [stale!, fresh!].map(core => explainUnpinned(core, presentOf(after))),
    ['Its token keeps other paths.', undefined],
  )
})

t.test('a store or single-instance rules out new tags, and only a store may end one that is in use', async t => {
  const tagged = write(tag(write(undefined, code(1)), { name: 'v1' }), code(2, { ...UPLOADS, 'auto-keep': true }))
  const found = { ...tagged, 'version-tags': { ...tagged['version-tags']!, store: 'up/index.json' } }
  const reason = /could damage up\/index\.json, .* waiter update shop --single-instance false$/
  t.match(refuseVersion(findVersion(found, 'v1')!, presentOf(found)), reason)
  t.match(tryTag(found, { name: 'v2' }), { error: { status: 409, message: reason } })
  const single = write(undefined, code(1, { 'single-instance': true }))
  t.match(tryTag(single, { name: 'v1' }), { error: { status: 409, message: /after the next deployment/ } })
  const fixed = write(undefined, code(1, { 'single-instance': true, 'fixed-port': 3000 }))
  t.match(tryTag(fixed, { name: 'v1' }), { error: { message: /has fixed-port, .* listen on \$PORT/ } })
  const lifted = write(single, code(2, { 'single-instance': false }))
  t.match(tryTag(lifted, { name: 'v1', version: labelOf(1) }), { error: { message: /version has single-instance/ } })
  const atStake = (keys: object): number =>
    listTagsAtStake(write(tagged, code(3, { ...UPLOADS, ...keys })), presentOf(tagged)).length
  const one = { 'single-instance': true }
  const changes = [{}, one, { ...one, 'automatic-keys': { ...CHOSEN, ...one } }, { ...one, editor: 'ed' }]
  t.strictSame(changes.map(atStake), [0, 1, 0, 0])
})

t.test('a tag outlasts the history, and ends with its owner', async t => {
  const first = write(undefined, code(1))
  const tagged = tag(first, { name: 'v1' })
  t.equal(tokenEtag(tagged), tokenEtag(first), 'a tag is no write')
  const shop = write(tagged, ...[2, 3, 4, 5, 6, 7, 8, 9].map(n => code(n)))
  t.equal(resolved(ask(shop, 'v1')).core.release, releaseOf(1))
  t.ok(keptWritesOf(shop).some(({ release }) => release === releaseOf(1)))
  t.equal(JSON.stringify(shop).split('version-tags').length, 2, 'the history has no copies of the tags')
  t.match(refused(ask(shop, versionIdOf(code(2)))), { status: 404, message: /has no version/ })
  const removed = endTag(shop, { name: 'v1', time: 0, cause: 'expired' })!
  t.match(refused(ask(removed, 'v1')), { status: 404, message: /v1 of shop expired at 1970/ })
  t.equal(tagsOf(tag(removed, { name: 'v1' }))[0]?.id, versionIdOf(shop), 'the name is free again')

  const given = write(shop, code(9, { owner: 'bob', 'run-as-user': '*' }))
  t.strictSame(tagsOf(given), [])
  t.equal(refused(ask(given, versionIdOf(code(8)))).kind, 'version-gone', 'no version of a former owner runs')
  const input = { token: 'shop', existing: shop, isHardDelete: false, requester: 'alice', nowMs, entitlements, config }
  const deleted = decideTokenDelete(input) as { value: { record: TokenRecord } }
  const again = write(deleted.value.record, code(2))
  t.equal(refused(ask(again, 'v1')).kind, 'version-gone')
  for (const [name, record] of Object.entries({ given, deleted: deleted.value.record, again })) {
    t.strictSame(tagsOf(record), [], name)
    t.ok(isSelectorInUse(record, 'v1'), `${name}: the name of the tag stays reserved`)
  }
})

t.test('the tags and versions of a former editor are closed, and get no secrets', async t => {
  const edited = (n: number) => code(n, { editor: 'ed', 'permitted-user': '*' })
  const asEditor = (existing: TokenRecord, n: number): TokenRecord =>
    posted({ token: 'shop', existing, body: edited(n) as never, requester: 'ed', nowMs: ++nowMs }).record
  let shop = tag(write(undefined, edited(1)), { name: 'own' })
  shop = write(asEditor(write(shop, edited(2)), 3), edited(4))
  const input = { ...presentOf(shop), user: 'ed', nowMs, findHostHolder: () => undefined }
  shop = (setTag({ name: 'set', version: labelOf(2) }, input) as { value: TokenRecord }).value
  shop = tag(shop, { name: 'trial', trial: asEditor(shop, 5), isOpen: true })
  const statesOf = (record: TokenRecord): string[] =>
    ['own', 'set', 'trial', versionIdOf(code(3))].map(selector => {
      const version = findVersion(record, selector)!
      const hasSecrets = !refuseSecretsOfPinned({ token: 'shop', id: version.id, runsReleaseStep: false }, record)
      t.equal(refuseVersion(version, presentOf(record)) === undefined, hasSecrets, `${selector} runs with secrets only`)
      return `${isOpenVersion(version) ? 'open' : 'closed'}${hasSecrets ? '' : ' and stopped'}`
    })
  t.strictSame(statesOf(write(shop, edited(6))), ['open', 'open', 'open', 'closed'])
  const stopped = 'closed and stopped'
  for (const editor of [{ editor: 'carol' }, {}]) {
    const after = write(shop, code(4, { 'permitted-user': '*', ...editor }))
    t.strictSame(statesOf(after), ['open', stopped, stopped, stopped])
    t.match(warnOfTags(after, presentOf(shop)), [/^The tag set is closed/, /waiter tag open shop trial$/])
    t.equal(statesOf(tag(after, { name: 'trial', expiresAfterHours: 1 }))[2], stopped)
    t.equal(statesOf(tag(after, { name: 'trial', isOpen: true }))[2], 'open')
    t.equal(statesOf(tag(after, { name: 'new', version: labelOf(3), isOpen: false }))[3], 'closed')
  }
})

t.test('setting tags', async t => {
  const shop = tag(write(undefined, code(1), code(2, { 'permitted-user': 'bob' })), {
    name: 'v2',
    expiresAfterHours: 5,
  })
  const problemOf = (wish: TagWish, record = shop, holder?: string) => {
    const result = tryTag(record, wish, holder)
    return result.ok ? 'ok' : `${result.error.status} ${result.error.message}`
  }
  for (const name of ['V1', '1a', 'a--b', 'a-', 'a.b', 'abcdef0123', 'a'.repeat(21)])
    t.match(problemOf({ name }), /^400/, name)
  t.match(problemOf({ name: 'v1', version: 'none' }), /^404/)
  t.match(problemOf({ name: 'v1' }, shop, 'other'), /^409 The address shop---v1 belongs to the token other/)
  const full = Array.from({ length: TAGS_PER_TOKEN_MAX - 1 }).reduce<TokenRecord>(
    (one, _, n) => tag(one, { name: `t${n}` }),
    shop,
  )
  t.match(problemOf({ name: 'more' }, full), /^403/)
  t.equal(problemOf({ name: 'v2', version: labelOf(1) }, full), 'ok', 'a tag can still move')
  t.match(tagsOf(tag(shop, { name: 'v2', version: labelOf(1) }))[0], { 'is-open': true, 'expires-after-hours': 5 })
  t.match(problemOf({ name: 'v1', version: labelOf(1) }, write(shop, code(3, { 'single-instance': true }))), /^409/)

  const migrating = { 'release-cmd': 'migrate', 'migrate-under-tags': ['v2'] }
  const trial = write(shop, code(3, { ...migrating, authentication: 'disabled', 'permitted-user': '*' }))
  t.match(problemOf({ name: 'v2', trial }), /^409 Callers use the tag v2/)
  const tried = tag(shop, { name: 'try', trial, runsReleaseStep: true })
  t.equal(tagsOf(tried)[0]?.['is-open'], false)
  t.equal(pinnedVersionOf(resolved(ask(tried, 'try')).core)?.runsReleaseStep, true)
  const promoted = write(tried, planPromotion(tagsOf(tried)[0]!.write, tried))
  t.strictSame([versionIdOf(promoted), promoted.authentication], [versionIdOf(trial), undefined])
  t.equal(pinnedVersionOf(resolved(ask(write(promoted, code(4)), 'try')).core)?.runsReleaseStep, false)
})

t.test('a write warns of what it does to tags', async t => {
  const shop = write(tag(write(undefined, code(1)), { name: 'v1' }), code(2))
  const warningsOf = (body: object): string => warnOfTags(body, presentOf(shop)).join('\n')
  t.equal(warningsOf(code(3)), '')
  t.match(warningsOf(code(3, { 'single-instance': true })), /v1 no longer answers\. The token has single-instance/)
  t.match(warningsOf(code(3, { owner: 'bob' })), /ends all tags: v1/)
})

t.test('a write that may migrate the data of a tag is refused until the owner lists the tag', async t => {
  const step = (n: number, files?: string, more = {}) =>
    code(n, { 'release-cmd': 'migrate', ...(files && { metadata: { migrations: files } }), ...more })
  const shop = tag(write(undefined, step(1, 'a')), { name: 'v1' })
  const refusal = /under the tag v1\.\n.*waiter update shop --migrate-under-tags v1\n.*waiter tag remove shop v1/
  t.throws(() => write(shop, step(2)), refusal)
  t.throws(() => write(shop, step(2, 'b')), refusal)
  t.throws(() => write(shop, step(2, 'b', { 'migrate-under-tags': ['v2'] })), /--migrate-under-tags v2,v1/)
  t.doesNotThrow(() => write(shop, step(2, 'a')), 'the same migrations')
  t.doesNotThrow(() => write(shop, code(2)), 'no step')
  const rollback = { token: 'shop', existing: shop, body: step(0, 'older') as never, isRollback: true }
  t.equal(posted(rollback).kind, 'updated', 'a rollback to a version that has left the history')
  t.doesNotThrow(() => write(shop, step(2, 'b', { 'single-instance': true })), 'the tag will not run')
  const migrated = write(shop, step(2, 'b', { 'migrate-under-tags': ['v1'] }))
  t.doesNotThrow(() => write(migrated, step(3, 'b')), 'the data has these migrations already')
  t.strictSame(planPromotion(tagsOf(migrated)[0]!.write, migrated)['migrate-under-tags'], ['v1'])
})

t.test("a version's other service stands in only for an open tag, with the same users and files", async t => {
  const before = tag(write(undefined, code(1)), { name: 'v1' })
  const [asLatest, asPinned] = [before, write(before, code(2))].map(shop => resolved(ask(shop, 'v1')))
  t.strictSame([asPinned!.standIn?.serviceId, asLatest!.standIn?.serviceId], [asLatest!.serviceId, asPinned!.serviceId])
  t.strictSame(asPinned!.standIn?.reference, asLatest!.reference, 'it stays a superseded version')
  for (const [what, shop] of Object.entries({
    closed: write(tag(before, { name: 'v1', isOpen: false }), code(2)),
    'other callers': write(before, code(2, { 'permitted-user': 'bob' })),
    internal: write(before, code(2, { internal: true })),
    'a kept path': write(before, code(2, UPLOADS), code(3, UPLOADS)),
    'one version at a time': write(before, code(2, ONE)),
  }))
    t.equal(resolved(ask(shop, 'v1')).standIn, undefined, what)
})

t.test('a pinned service ends when no address leads to it', async t => {
  const shop = write(tag(write(undefined, code(1)), { name: 'v1' }), ...[2, 3, 4, 5, 6, 7, 8].map(n => code(n)))
  const { core } = resolved(ask(shop, 'v1'))
  const reasonWith = (record?: TokenRecord) => explainUnpinned(core, record && presentOf(record))
  t.equal(reasonWith(write(shop, code(9))), undefined)
  t.match(reasonWith(), 'deleted')
  const anybody = { 'run-as-user': '*', 'permitted-user': '*' }
  const forEach = write(undefined, code(1, anybody), code(2, anybody))
  t.equal(explainUnpinned(resolved(ask(forEach, versionIdOf(code(1)))).core, presentOf(forEach)), undefined)
  t.match(reasonWith(endTag(shop, { name: 'v1', time: 0, cause: 'removed' })), 'has no tag')
  t.match(reasonWith(write(shop, code(1))), 'the latest one')
  t.match(reasonWith(write(shop, code(9, { internal: true }))), 'other users')
  t.match(reasonWith({ ...shop, 'secrets-id': 'new' }), 'first secrets')
  t.match(reasonWith(write(shop, code(9, { 'single-instance': true }))), 'single-instance')
})

t.test('whatever is written and tagged, an address leads to its own version or to an error', async t => {
  const [name, n] = [fc.constantFrom('a', 'b'), fc.integer({ min: 1, max: 9 })]
  const settings = fc.constantFrom({}, { mem: 99 }, { 'permitted-user': 'bob' }, { hosts: ['a.b.com'] })
  const step = fc.oneof(
    { weight: 4, arbitrary: fc.record({ kind: fc.constant('write'), n, settings, name }) },
    fc.record({ kind: fc.constantFrom('tag', 'trial', 'promote', 'remove'), n, settings, name }),
  )
  const property = fc.property(fc.array(step, { maxLength: 30 }), steps => {
    let shop = write(undefined, code(0))
    const runsOf = ({ release, mem }: { release?: string; mem?: number }): string => `${release} ${mem}`
    const [ids, tags] = [new Map<string, string>(), new Map<string, string>()]
    for (const { kind, n, settings, name } of steps) {
      const tagged = tagsOf(shop).find(one => one.name === name)
      if (kind === 'write') shop = write(shop, code(n, settings))
      else if (kind === 'promote') shop = tagged ? write(shop, planPromotion(tagged.write, shop)) : shop
      else if (kind === 'remove') {
        shop = endTag(shop, { name, time: 0, cause: 'removed' }) ?? shop
        tags.delete(name)
      } else {
        const version = kind === 'trial' ? write(shop, code(n, settings)) : shop
        shop = tag(shop, {
          name,
          isOpen: true,
          ...(kind === 'trial' ? { trial: version } : { version: versionIdOf(shop) }),
        })
        tags.set(name, runsOf(version))
      }
      ids.set(versionIdOf(shop), runsOf(shop))
      for (const [selector, expected] of [...ids, ...tags]) {
        const result = resolve(ask(shop, selector))
        const isRight = result.ok ? runsOf(result.value.core) === expected : !tags.has(selector)
        if (!isRight) throw new Error(`${selector} does not lead to ${expected}`)
      }
    }
  })
  await t.resolves(fc.assert(property, { seed: 94, numRuns: 100 }))
})

t.test('a version that relies on the login is refused once the token is public', async t => {
  const open = code(2, { authentication: 'disabled', 'permitted-user': '*' })
  for (const key of ['health-check-authentication', 'liveness-check-authentication']) {
    const before = tag(write(undefined, code(1, { [key]: 'standard' })), { name: 'v1' })
    t.match(warnOfTags(open, presentOf(before)).join(), `v1 no longer answers. The version has ${key}`)
    const shop = write(before, open)
    t.match(
      refuseAddress(resolved(ask(shop, 'v1')), () => undefined, config),
      { status: 409, message: /login/ },
    )
  }
})
