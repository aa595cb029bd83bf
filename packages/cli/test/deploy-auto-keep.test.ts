import t from 'tap'
import { withFoundPaths, withOwnersKeys } from '../src/deploy/keys/kept-paths.ts'
import { fitToProduction } from '../src/deploy/plan/fit-to-production.ts'
import { createFolder } from './support/folders.ts'
import { draftFolder } from './support/tokens.ts'

const FLASK = { 'requirements.txt': 'flask', 'app.py': 'app = Flask(__name__)\nsqlite3.connect("shop.db")' }
const on = (kind: string) => ({ settings: { 'scheduler-config': { kind } } })
const listing = (entries: readonly object[]) => ({
  api: { cluster: { url: 'https://waiter.test' }, call: async () => ({ entries }) },
})
const TARGET = { tell: () => undefined, ...on('process'), ...listing([]) }

t.test('a new token gets auto-keep, and keeps a database that it will write', async t => {
  for (const [name, files, more, expected] of [
    ['a new database', {}, {}, [true, 'shop.db']],
    ['an uploaded database', { 'shop.db': '' }, {}, [true]],
    [
      'a migrated one',
      { 'shop.db': '', 'waiter-app.yaml': { 'release-cmd': 'flask db upgrade' } },
      {},
      [true, 'shop.db'],
    ],
    ['an own build', { 'waiter-app.yaml': { build: 'make' } }, {}, [true]],
    ['a database server', { 'requirements.txt': 'flask\npsycopg2' }, {}, [true]],
    ['a driver of PHP', { 'db.php': '<?php mysqli_connect($host);' }, {}, [true]],
    ['several instances', { 'waiter-app.yaml': { 'max-instances': 2 } }, {}, [true, 'shop.db']],
    ['files of a deleted token', {}, listing([{ place: 'code', keep: ['shop.db'] }]), [true]],
    ['the key is off', { 'waiter-app.yaml': { 'auto-keep': false } }, {}, []],
    ['an existing server', {}, { stored: { cmd: 'true', release: 'a' } }, []],
    ['a first release', {}, { stored: { cmd: 'true' } }, [true, 'shop.db']],
    [
      'a site that becomes a server',
      {},
      { stored: { cmd: 'node .waiter/serve.mjs', release: 'a' } },
      [true, 'shop.db'],
    ],
    ['pods', {}, { ...on('kubernetes'), api: { ...TARGET.api, call: async () => [] } }, ['shop.db']],
  ] as const) {
    const deployment = await draftFolder(createFolder(t, { ...FLASK, ...files }), { ...TARGET, ...more })
    const { defaults } = await fitToProduction(deployment)
    t.strictSame([defaults['auto-keep'] ?? [], defaults['keep'] ?? []].flat(), expected, name)
  }
})

const chosen = (isSingle: boolean, keep = ['up']) => ({ keep, 'data-directory': true, 'single-instance': isSingle })
const automatic = (isSingle: boolean, keep?: string[]) => ({
  ...chosen(isSingle, keep),
  'automatic-keys': chosen(isSingle, keep),
})

t.test("chosen paths bring single-instance only if they need it, and change none of the owner's keys", async t => {
  const own = chosen(true, ['notes'])
  for (const [name, body, needsSingle, expected] of [
    ['uploads', {}, false, automatic(false)],
    ['a database', {}, true, automatic(true)],
    ['a database after uploads', automatic(false, ['a']), true, automatic(true, ['a', 'up'])],
    ['uploads after a database', automatic(true, ['a']), false, automatic(true, ['a', 'up'])],
    ['several instances', { 'max-instances': 4 }, true, { 'max-instances': 4, ...automatic(false) }],
    [
      'a lifted key',
      { ...automatic(true, []), 'single-instance': false },
      true,
      { ...automatic(true), 'single-instance': false },
    ],
    ["the owner's paths", own, false, { ...own, keep: ['notes', 'up'], 'automatic-keys': { keep: ['up'] } }],
  ] as const)
    t.strictSame(withFoundPaths(body, ['up'], needsSingle, TARGET), expected, name)
})

t.test("a key that the folder sets is the owner's from then on", async t => {
  for (const [name, isSingle, given, expected] of [
    ['no key', false, {}, automatic(false)],
    ['the same path', false, { keep: ['up'] }, chosen(true)],
    ['a data directory', false, { 'data-directory': true }, { ...chosen(true), 'automatic-keys': { keep: ['up'] } }],
    ['several instances', true, { 'min-instances': 2 }, { ...automatic(false), 'min-instances': 2 }],
    [
      'the same value',
      true,
      { 'single-instance': true },
      { ...chosen(true), 'automatic-keys': { keep: ['up'], 'data-directory': true } },
    ],
  ] as const)
    t.strictSame(withOwnersKeys({ ...automatic(isSingle), ...given }, [given]), expected, name)
})
