import type { AsideRow } from '@waiter/services/data'
import t from 'tap'
import { type AutoKeepInput, planAutoKeep } from '../src/data/plan-auto-keep.ts'
import { placeBesideCode, suggestKeptPaths } from '../src/data/written-files.ts'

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
const SEVERAL = { conflict: 'min-instances: 2' }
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
  ['data of a service that asks for instances', { ...at('a.db'), ...SEVERAL }, 'a.db: setting'],
  ['other files of that service', { ...at('rates.json'), ...SEVERAL }, ''],
  ['data of a service that has scaled', { ...at('a.db'), busyInstances: 2 }, 'a.db'],
  ['other files of a service that has scaled', { ...at('rates.json'), busyInstances: 2 }, ''],
  ['a file beside new code', { ...at('db', 'db/a.db', 'db/a.db-wal'), uploaded: ['db/a.js'] }, 'db/a.db'],
  ['many files beside new code', { ...at('db', 'db/a', 'db/b', 'db/c'), uploaded: ['db/a.js'] }, 'db: code'],
  ['two copies of data', twice('a.db'), 'a.db: copies'],
  ['two copies of another file', twice('rates.json'), ''],
  ['a dropped copy', twice('a.db', { state: 'dropped' }), 'a.db 1'],
  ['two hosts', { entries: [copy('1', 'a.db'), copy('2', 'b.db', { host: 'b' })] }, 'a.db 1, b.db: copies'],
  ['a copy in the data directory', { entries: [copy('1', 'a.db')], taken: ['a.db'] }, 'a.db: kept-before'],
  ['a path that a restore has dropped', { dropped: ['data'] }, 'data'],
  ['newer files at such a path', { entries: [copy('1', 'a.db')], dropped: ['a.db'] }, 'a.db: kept-before'],
  ['a path that the owner has dropped in order to scale', { dropped: ['data'], ...SEVERAL }, ''],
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
  ['a list that may be incomplete', seen([...FULL.keep.slice(1), 'a.db'], []), 'a.db: too-many'],
  ['a silent host', { ...at('a.db'), isComplete: false }, 'a.db: silent-host'],
  ['too many paths', { ...at('a.db'), ...FULL }, 'a.db: too-many'],
  ['a name that keep refuses', at('a%.db'), 'a%.db: name'],
]

t.test('a deployment keeps what it can keep without harm, and stops only for data', async t => {
  for (const [name, input, expected] of ROWS) {
    const { added, blocked } = planAutoKeep({
      ...NOTHING,
      isComplete: true,
      conflict: undefined,
      busyInstances: 1,
      ...input,
    })
    const kept = added.map(({ path, copies }) => [path, ...copies.map(({ id }) => id)].join(' '))
    t.equal([...kept, ...blocked.map(({ path, obstacle }) => `${path}: ${obstacle}`)].join(', '), expected, name)
  }
})
