import { nextRollout, type RolloutRecord, setTag, type TokenRecord, tokenEtag, versionIdOf } from '@waiter/services'
import { findSite, listAssetVersions, placeFile, readAssetPath } from '@waiter/services/assets'
import t from 'tap'
import { complete, config, posted } from './fixtures.ts'

const HOUR_MS = 3_600_000
const START_MS = 1_800_000_000_000
const code = (n: number, more = {}) => ({
  ...complete,
  release: `sha256:${String(n).repeat(64)}`,
  version: String(n),
  ...more,
})

/** A step writes a token, lets hours pass, or withdraws the latest version. */
type Step = object | number | 'withdraw'

function play(steps: readonly Step[]) {
  let nowMs = START_MS
  let record: TokenRecord | undefined
  let rollout: RolloutRecord | undefined
  const observe = (observation?: object): void => {
    const input = { record: rollout, token: record, withdrawals: undefined, config, nowMs, isNew: true }
    rollout = nextRollout({ ...input, observation: observation as never }).record
  }
  for (const step of steps) {
    nowMs += typeof step === 'number' ? step * HOUR_MS : 1
    if (typeof step === 'object') {
      record = posted({ token: 'shop', existing: record, body: step as never, nowMs }).record
      observe()
    }
    const [etag, serviceId] = [tokenEtag(record!), `service-${record!.version}`]
    const withdrawal = { version: etag, serviceId, reason: 'It fails.' }
    observe(step === 'withdraw' ? { kind: 'bad', withdrawal } : { kind: 'serving', etag, serviceId })
  }
  return { present: { token: 'shop', record: record!, rollout, config }, nowMs }
}

/** Names the versions that have assets for the latest one. Those whose code may not run are in brackets. */
function list({ present, nowMs }: ReturnType<typeof play>, serving: object = present.record): string {
  return listAssetVersions(present, serving, nowMs)
    .map(({ version, mayRun }) => (mayRun ? version.write.version : `(${version.write.version})`))
    .join(' ')
}

t.test('the versions whose assets stay available', async t => {
  const end = (...names: string[]) => ({ 'end-old-assets': names })
  const open = { authentication: 'disabled', 'permitted-user': '*' }
  const rows: [story: string, steps: Step[], expected: string][] = [
    ['the first deployment', [code(1)], ''],
    ['two deployments', [code(1), code(2), code(3)], '2 1'],
    ['a day counts from the replacement', [code(1), 100, code(2), 23], '1'],
    ['a day has passed', [code(1), code(2), 20, code(3), 5], '2'],
    ['a later setting does not prolong it', [code(1), code(2), 25, code(2, { 'own-paths': true })], ''],
    ['only the settings differ', [code(1), code(1, { mem: 300 }), code(2), code(2, { mem: 300 })], '1'],
    ['a withdrawn version', [code(1), code(2), 'withdraw', code(3)], '1'],
    ['the version that has served in its place', [code(1), code(2), 'withdraw', 100, code(3)], '1'],
    ['the other side of a long split', [code(1), code(2, { 'traffic-split': { percent: 5 } }), 100, code(3)], '2 1'],
    ['a version that has had no share', [code(1), code(2, { 'traffic-split': { percent: 0 } }), code(3)], '1'],
    ['a rollback', [code(1), code(2), code(3), code(2)], '1'],
    ['a deployment after a rollback', [code(1), code(2), code(1), code(3)], '1'],
    ['a token that has become public', [code(1), code(2, open), code(3, open)], '2'],
    ['a token that was internal', [code(1, { internal: true }), code(2)], ''],
    ['a token that has become private', [code(1, open), code(2)], '1'],
    ['a single instance', [code(1), code(2, { 'single-instance': true })], '(1)'],
    ['a migration', [code(1), code(2, { 'release-cmd': 'migrate' })], '(1)'],
    ['an ended version', [code(1), code(2), code(3, end('2'))], '1'],
    ['its code under other settings', [code(1), code(1, { version: 'b' }), code(2, end('b'))], ''],
    ['a later list omits it', [code(1), code(2), code(3, end('2')), code(3, end('1')), code(4)], '3'],
    ['ended before its replacement', [code(1), code(1, end('1')), code(2)], ''],
    ['all are ended', [code(1), code(2, end('all')), code(3), code(4)], '3'],
  ]
  for (const [story, steps, expected] of rows) t.equal(list(play(steps)), expected, story)

  const played = play([code(1), code(2)])
  const { record } = played.present
  const change = (changed: object) => list({ ...played, present: { ...played.present, record: changed as never } })
  t.equal(list(played, record.previous), '2', 'a router that still sends requests to the earlier version')
  t.equal(change({ ...record, owner: 'bob' }), '', 'a former owner')
  const ofEditor = { ...record.previous, editor: 'bob', 'last-update-user': 'bob' }
  t.equal(change({ ...record, previous: ofEditor }), '', "a former editor's own code")
  for (const earlier of [ofEditor, { ...record.previous, owner: 'bob' }])
    t.equal(
      change({ ...record, previous: { ...record.previous, previous: earlier } }),
      '',
      'code that a later write has carried on',
    )
  t.equal(change({ ...record, ...end(versionIdOf(record.previous!)) }), '', 'ended by its id')
  const input = { ...played.present, user: 'alice', nowMs: played.nowMs, findHostHolder: () => undefined }
  const tried = setTag({ name: 'next', trial: code(3) as never }, input)
  t.equal(tried.ok && change(tried.value), '1', 'a trial')
  t.throws(() => play([code(1), code(2, end('7'))]), /"7", which is no version of shop. See: waiter history shop/)
})

t.test('the paths of assets', async t => {
  for (const path of [
    '/assets/index-BxK3_a9Z.js',
    '/assets/About-qwertyui.css',
    '/_next/static/chunks/app/%5Bslug%5D/page-0123456789abcdef.js',
    '/_next/static/chunks/0~k.x_y.js',
    '/shop/_app/immutable/nodes/2.Cq-1xYzA.js',
    '/static/js/787.3f2a1b4c.chunk.js',
    '/chunk-ABCD2345.js',
    '/static/admin/css/base.523eb49842a7.css',
    '/assets/logo-CHdo91hT.svg',
  ])
    t.equal(readAssetPath(path)?.path, decodeURI(path))
  for (const path of [
    '/',
    '/app.js',
    '/js/user-settings.js',
    '/assets/index-BxK3_a9Z.js.map',
    '/assets/data-BxK3_a9Z.json',
    '/uploads/3fa85f64a1.png',
    '/assets/passport-20240101.jpg',
    '/assets/photo-IMG_1234.jpg',
    '/_next/static/../../server/app.js',
    '/_next/static/%2e%2e/%2e%2e/app.js',
    '/admin;/assets/index-BxK3_a9Z.js',
    '/.git/index-BxK3_a9Z.js',
    `/${'a'.repeat(600)}/index-BxK3_a9Z.js`,
  ])
    t.equal(readAssetPath(path), undefined, path)
})

t.test('the files of a release that browsers get', async t => {
  const serve = (words: string) => findSite({ cmd: `exec "\${WAITER_NODE:-node}" .waiter/serve.mjs ${words}` })
  t.strictSame(serve("--private 'my site/' /docs"), { folder: 'my site/', prefixes: ['', '/docs'] })
  t.strictSame(placeFile('a.js', serve('.')), { path: '/a.js' })
  t.strictSame(placeFile('dist/a.js', serve('./dist')), { path: '/a.js' })
  t.equal(placeFile('public/assets/a.js', serve('dist')), undefined)
  const server = findSite({ cmd: 'npm start', hosts: ['example.com/shop'] })
  t.strictSame(server.prefixes, ['', '/shop'])
  for (const [file, expected] of [
    ['apps/web/.next/static/chunks/a.js', { path: '/_next/static/chunks/a.js' }],
    ['build/client/_app/immutable/a.js', { path: '/_app/immutable/a.js' }],
    ['.output/public/_nuxt/a.js', { path: '/_nuxt/a.js' }],
    ['public/build/assets/a.js', { path: '/build/assets/a.js' }],
    ['dist/assets/a.js', { path: '/assets/a.js', page: 'dist/index.html' }],
    ['.next/server/chunks/a.js', undefined],
    ['build/server/assets/a.js', undefined],
    ['public/uploads/a.js', undefined],
    ['node_modules/admin/public/assets/a.js', undefined],
  ] as const)
    t.strictSame(placeFile(file, server), expected, file)
})
