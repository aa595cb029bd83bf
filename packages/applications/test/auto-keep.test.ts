import type { AsideRow } from '@waiter/services/data'
import t from 'tap'
import { type AutoKeepInput, needsSingleInstance, planAutoKeep } from '../src/data/plan-auto-keep.ts'
import { addPlaces, type TemporaryFilesRecord } from '../src/data/temporary-files.ts'
import { isGeneratedAsset, placeBesideCode, suggestKeptPaths } from '../src/data/written-files.ts'

const at = (path: string, ...files: string[]) => ({ places: [{ path, files: files.length === 0 ? [path] : files }] })
const copy = (id: string, path: string, more: Partial<AsideRow> = {}) =>
  ({
    id,
    host: 'a',
    place: 'code',
    state: 'in-place',
    keep: [path],
    examples: [path],
    superseded: [],
    ...more,
  }) as AsideRow
const twice = (path: string, more: Partial<AsideRow> = {}) => ({
  ...at(path),
  entries: [copy('1', path), copy('2', path, more)],
})
const seen = (written: string[], uploaded: string[]) => ({ places: placeBesideCode(written, uploaded), uploaded })
const NOTHING = { places: [], entries: [], keep: [], taken: [], dropped: [], uploaded: [] }
const REFUSED = { conflict: 'data-directory: false' }
const both = (a: string, b: string, host = 'a') => ({
  entries: [
    copy('1', 'a.db', { digests: { 'a.db': a, other: '1' } }),
    copy('2', 'a.db', { host, digests: { 'a.db': b } }),
  ],
})
const FULL = { keep: Array.from({ length: 20 }, (_, index) => `p${index}`) }

const ROWS: readonly (readonly [string, Partial<AutoKeepInput>, string])[] = [
  ['a database', { ...at('a.db'), entries: [copy('1', 'a.db')] }, 'a.db 1'],
  ['a file of unknown kind', at('todos.json'), 'todos.json'],
  ['a database that no host has noticed', { entries: [copy('1', 'a.db', { state: 'set-aside' })] }, 'a.db 1'],
  ['a kept path', { ...twice('a.db'), keep: ['a.db'] }, ''],
  ['HOME', at('HOME', '~/a.db'), ''],
  ['a cache', at('http_cache.sqlite'), ''],
  ['data that begins with a cache', at('data', 'data/a-cache.json'), 'data'],
  ['generated assets', at('public', 'public/a.css', 'public/build/a.png'), ''],
  [
    'notes behind many caches',
    addPlaces(
      { token: 't', user: 'u' },
      placeBesideCode(['n/.a.cache/1', 'n/.a.cache/2', 'n/.a.cache/3', 'n/1.md'], []),
      { host: 'a', nowMs: 1 },
    ),
    'n',
  ],
  ['the pages of a forum', seen(['index.html', 'res/1.html'], ['board.php']), 'index.html, res'],
  ['compiled and cached pages', seen(['dist/index.html', 'cache/1.html'], ['server.js']), ''],
  ['a log', at('log.txt'), ''],
  ['a log of a day', at('access-log-2027-01-04.txt'), ''],
  ['a log among data', at('data', 'data/log.jsonl'), 'data'],
  ["a user's log", at('workout-log.csv'), 'workout-log.csv'],
  ['a compiled translation', at('translations/es', 'translations/es/messages.mo'), ''],
  ['data of a token that refuses a data directory', { ...at('a.db'), ...REFUSED }, 'a.db: setting'],
  ['other files of that token', { ...at('rates.json'), ...REFUSED }, ''],
  ['entries with the name of a log', at('log.jsonl'), 'log.jsonl'],
  ['an installed plugin', at('wp-content/plugins/a', 'wp-content/plugins/a/a.php'), 'wp-content/plugins/a'],
  ['what a start has written', { places: [{ path: 'key', files: ['key'], when: 'start' }] }, 'key'],
  ['what each start writes', { places: [{ path: 'a.xml', files: ['a.xml'], when: 'each-start' }] }, ''],
  [
    'what each host writes at its start',
    { ...twice('a.xml', { host: 'b' }), places: [{ path: 'a.xml', files: ['a.xml'], when: 'start' }] },
    '',
  ],
  ['equal copies', both('x', 'x'), 'a.db 1 2'],
  ['equal copies on two hosts', both('x', 'x', 'b'), 'a.db 1 2'],
  ['copies that differ', both('x', 'y'), 'a.db: copies'],
  ['an upload beside pages', seen(['public/1.jpg'], ['public/index.html', 'public/app.js']), 'public'],
  ['an upload beside PHP', seen(['public/1.jpg'], ['public/index.php']), 'public/1.jpg'],
  ['a file beside new code', { ...at('db', 'db/a.db', 'db/a.db-wal'), uploaded: ['db/a.js'] }, 'db/a.db'],
  ['many files beside new code', { ...at('db', 'db/a', 'db/b', 'db/c'), uploaded: ['db/a.js'] }, 'db'],
  ['two copies of data', twice('a.db'), 'a.db: copies'],
  ['two copies of another file', twice('rates.json'), ''],
  ['a dropped copy', twice('a.db', { state: 'dropped' }), 'a.db 1'],
  ['two hosts', { entries: [copy('1', 'a.db'), copy('2', 'b.db', { host: 'b' })] }, 'a.db 1, b.db: copies'],
  ['a copy in the data directory', { entries: [copy('1', 'a.db')], taken: ['a.db'] }, 'a.db: kept-before'],
  ['a path that a restore has dropped', { dropped: ['data'] }, 'data'],
  ['newer files at such a path', { entries: [copy('1', 'a.db')], dropped: ['a.db'] }, 'a.db: kept-before'],
  ['a path that the owner has dropped on purpose', { dropped: ['data'], ...REFUSED }, ''],
  ['a database beside its migrations', seen(['prisma/dev.db'], ['prisma/migrations/1.sql']), 'prisma/dev.db'],
  ['a database beside a program', seen(['out/a.db'], ['out/server']), 'out/a.db'],
  ['uploads below shipped images', seen(['public/up/a.png'], ['public/logo.svg']), 'public/up'],
  ['uploads beside a shipped image', seen(['a/pics/1.png', 'a/pics/b/2.png'], ['a/pics/none.png']), 'a/pics'],
  ['uploads beside a guard', seen(['uploads/1', 'uploads/2', 'uploads/3'], ['uploads/index.php']), 'uploads'],
  ['settings beside shipped ones', seen(['config/run.json'], ['config/default.json']), 'config/run.json'],
  ["an installer's settings", seen(['config.php'], ['index.php']), 'config.php'],
  [
    'settings that no host has noticed in time',
    {
      entries: [
        copy('1', 'data', {
          keep: suggestKeptPaths({ databases: [], data: ['conf/users.php'], code: ['conf/default.php'] }),
          examples: [],
        }),
      ],
    },
    'conf/users.php 1',
  ],
  ["an installer's access rules", seen(['plugins/.htaccess'], ['plugins/a.php']), 'plugins/.htaccess'],
  ['generated files', seen(['dist/db.js', 'public/data.js', 'package-lock.json', 'swagger-output.json'], []), ''],
  ['a list that may be incomplete', seen([...FULL.keep.slice(1), 'a.db'], []), 'a.db: limits'],
  ['a silent host', { ...at('a.db'), isComplete: false }, 'a.db: silent-host'],
  ['too many paths', { ...at('a.db'), ...FULL }, 'a.db: limits'],
  [
    'a plugin beyond the limit',
    { places: [{ path: 'plugins/a', files: ['plugins/a/a.php'], when: 'serving' }], ...FULL },
    'plugins/a: limits',
  ],
  ['a name that keep refuses', at('a%.db'), 'a%.db: limits'],
]

t.test('a deployment keeps what it can keep without harm, and stops only for data', async t => {
  for (const [name, input, expected] of ROWS) {
    const { added, blocked } = planAutoKeep({
      ...NOTHING,
      isComplete: true,
      conflict: undefined,
      ...input,
    })
    const kept = added.map(({ path, copies }) => [path, ...copies.map(({ id }) => id)].join(' '))
    t.equal([...kept, ...blocked.map(({ path, obstacle }) => `${path}: ${obstacle}`)].join(', '), expected, name)
  }
})

t.test('places that were noticed earlier do not hide a new one', async t => {
  const see = (record: TemporaryFilesRecord, prefix: string, count: number, nowMs: number) =>
    addPlaces(
      record,
      Array.from({ length: count }, (_, at) => ({ path: `${prefix}${at}`, files: [`${prefix}${at}/a`] })),
      { host: 'a', nowMs },
    )
  for (const earlier of [5, 100]) {
    const { places = [] } = see(see({ token: 't', user: 'u' }, 'old', earlier, 1), 'new', 21, 2)
    t.equal(places.filter(({ path }) => path?.startsWith('new')).length, 21)
  }
})

t.test('a store needs a single instance, and names decide only if no host has judged', async t => {
  for (const [file, traits, expected] of [
    ['shop.db', {}, true],
    ['state.bin', { holds: 'database' }, true],
    ['level/000005.ldb', {}, true],
    ['todos.json', {}, true],
    ['todos.json', { when: 'start' }, false],
    ['data/pages/start.txt', {}, true],
    ['uploads/notes.txt', {}, false],
    ['user-uploads/export.db', {}, false],
    ['media/list.csv', {}, false],
    ['public/photo.jpg', {}, false],
    ['workout-log.csv', { when: 'serving' }, false],
    ['wp-config.php', {}, false],
  ] as const)
    t.equal(
      needsSingleInstance({ path: file, files: [file], ...traits }),
      expected,
      `${file} ${JSON.stringify(traits)}`,
    )
})

t.test('a record learns at once that a place has a store or data, and does not forget it', async t => {
  const add = (record, traits) =>
    addPlaces(record, [{ path: 'a', files: ['a/b'], when: 'serving', ...traits }], { host: 'h', nowMs: 1 })
  const record = add(add(add({ token: 't', user: 'u' }, {}), { holds: 'database' }), { holds: 'store' })
  t.match(record.places, [{ holds: 'database' }])
  t.equal(add(record, {}), record)
  t.equal(add(record, { when: 'start', start: [5, 6] }), record)
  const cached = add({ token: 't', user: 'u' }, { files: ['a/x.cache'] })
  t.match(add(cached, { files: ['a/x.cache', 'a/y.md'] }).places, [{ files: ['a/y.md', 'a/x.cache'] }], 'or data')
})

t.test('files are made by each start only if a later start of the same release has written them again', async t => {
  const whenAfter = (...looks: object[]) =>
    looks.reduce<TemporaryFilesRecord>(
      (record, look) =>
        addPlaces(record, [{ path: 'a', files: ['a'], when: 'start', source: 'r1', ...look }], { host: 'h', nowMs: 1 }),
      { token: 't', user: 'u' },
    ).places?.[0]?.when
  const [first, second] = [{ start: [1, 2] }, { start: [5, 6] }]
  t.equal(whenAfter(first, first), 'start')
  t.equal(whenAfter(first, second), 'each-start')
  t.equal(whenAfter(first, { ...second, source: 'r2' }), 'start')
  t.equal(whenAfter(first, second, { start: [8, 9], source: 'r2' }), 'each-start')
  t.equal(whenAfter(first, second, { when: 'serving' }), 'serving')
})

t.test('output is generated only if it is written before the instance is healthy', async t => {
  const files = ['out/feed.xml', 'locale/es.mo', 'dist/a.http', 'secret.key']
  t.strictSame(
    files.map(file => isGeneratedAsset(file, 1, 2)),
    [true, true, true, false],
  )
  t.notOk(isGeneratedAsset('out/report.pdf', 3, 2))
})
