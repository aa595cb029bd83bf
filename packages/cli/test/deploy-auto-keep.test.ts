import t from 'tap'
import { fitToProduction } from '../src/deploy/production/fit-to-production.ts'
import { readProject } from '../src/deploy/read-project.ts'
import { createFolder } from './support/folders.ts'
import { planFolder } from './support/plans.ts'

const FLASK = { 'requirements.txt': 'flask', 'app.py': 'app = Flask(__name__)\nsqlite3.connect("shop.db")' }
const on = (kind: string) => ({ settings: { 'scheduler-config': { kind } } })
const listing = (entries: readonly object[]) => ({
  api: { cluster: { url: 'https://waiter.test' }, call: async () => ({ entries }) },
})
const TARGET = {
  token: 'shop',
  user: 'ann',
  stored: {},
  flagKeys: {},
  members: [{ nodeId: 'a', release: '0.5.0' }],
  tell: () => undefined,
  fitToCluster: (body: object) => body,
  ...on('process'),
  ...listing([]),
}

t.test('a new token on upgraded hosts gets auto-keep, and keeps a database that it will write', async t => {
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
    ['several instances', { 'waiter-app.yaml': { 'max-instances': 2 } }, {}, [true]],
    ['files of a deleted token', {}, listing([{ place: 'code', keep: ['shop.db'] }]), [true]],
    ['the key is off', { 'waiter-app.yaml': { 'auto-keep': false } }, {}, []],
    ['an existing token', {}, { stored: { cmd: 'true' } }, []],
    ['a mixed cluster', {}, { members: [...TARGET.members, { nodeId: 'b', release: '0.4.0' }] }, []],
    ['pods', {}, on('kubernetes'), []],
  ] as const) {
    const directory = createFolder(t, { ...FLASK, ...files })
    const [plan, project] = await Promise.all([planFolder(directory, TARGET), readProject(directory, '.')])
    const { defaults } = await fitToProduction({ ...TARGET, plan, project, ...more } as never, false)
    t.strictSame([defaults['auto-keep'] ?? [], defaults['keep'] ?? []].flat(), expected, name)
  }
})
