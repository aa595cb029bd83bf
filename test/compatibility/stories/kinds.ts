// Twelve kinds of application. All answer the same requests, and differ in the files that they write.
import type { Files } from '../../../packages/cli/test/support/folders.ts'
import { webAppSource } from '../../support/web-app.ts'

export interface Kind {
  /** Returns the folder of a version. Its page `/` has that version twice: from the code, and from another file. */
  readonly files: (version: string) => Files
  /** False if the application has nothing to save. */
  readonly saves: boolean
  /** Whether the present release must add instances under load. A static site gets no load. */
  readonly scales: boolean | undefined
  /** True if the owner has asked for the data directory, so that a new token inherits it. */
  readonly isAskedFor?: true
  readonly hosts?: 2
}

/** The parts of a server. `add` is a statement that saves `item`, and `list` and `asset` are expressions. */
interface Server {
  readonly settings?: object
  readonly start?: string
  readonly onRequest?: string
  readonly add?: string
  readonly list?: string
  readonly asset?: string
  /** The uploaded file from which `asset` comes. */
  readonly source?: string
}

/** How long a request for `/work` occupies an instance. */
const WORK_MS = 250

function server(parts: Server): Kind['files'] {
  const { settings, start = '', onRequest = '', add = '', list = '[]', source = 'public/logo.svg' } = parts
  return version => ({
    'waiter-app.yaml': { cmd: 'exec "$WAITER_NODE" server.js', mem: 128, 'concurrency-level': 1, ...settings },
    [source]: version,
    'server.js': `const fs = require('node:fs'), path = require('node:path'), crypto = require('node:crypto')
const read = (file, otherwise) => (fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : otherwise)
const names = folder => (fs.existsSync(folder) ? fs.readdirSync(folder) : [])
const save = (file, text) => (fs.mkdirSync(path.dirname(file), { recursive: true }), fs.writeFileSync(file, text))
${start}
${webAppSource('/', '/work', '/add/*')}((request, response) => {
  const [, action, item] = request.url.split('/')
  ${onRequest}
  if (action === 'work') return setTimeout(() => response.end(String(process.pid)), ${WORK_MS})
  if (action === 'add') { ${add} }
  response.end(JSON.stringify({ code: '${version}', asset: ${parts.asset ?? `read('${source}')`}, items: ${list} }))
}).listen(process.env.PORT, process.env.HOST)
`,
  })
}

const stateless = (parts: Server): Kind => ({ files: server(parts), saves: false, scales: true })

const TODOS = "JSON.parse(read('todos.json', '[]'))"

export const KINDS = {
  plain: stateless({}),
  'static-site': {
    files: version => ({ 'index.html': JSON.stringify({ code: version, asset: version, items: [] }) }),
    saves: false,
    scales: undefined,
  },
  'log-file': stateless({ onRequest: "fs.appendFileSync('log.txt', request.url + '\\n')" }),
  'cached-rates': stateless({
    settings: { 'max-instances': 4 },
    onRequest: "if (!fs.existsSync('data/rates.json')) save('data/rates.json', JSON.stringify({ at: Date.now() }))",
  }),
  'compiles-at-start': stateless({
    source: 'translations/es/messages.po',
    start: `save('translations/es/messages.mo', read('translations/es/messages.po'))
      if (!fs.existsSync('out')) save('out/page.txt', read('translations/es/messages.mo'))`,
    asset: "read('out/page.txt')",
  }),
  // The command takes this secret for a key of sessions. That guess must not bind clients which get no cookie.
  'random-secret': stateless({
    start: 'const webhooks = { secret: crypto.randomUUID() }',
    onRequest: "response.removeHeader('set-cookie')",
  }),

  // An item counts only if both its row and its upload are there.
  'sqlite-shop': {
    files: server({
      start: `const { DatabaseSync } = require('node:sqlite')
        const db = new DatabaseSync('shop.db')
        db.exec('pragma journal_mode = wal; create table if not exists orders (name text)')`,
      add: "db.prepare('insert into orders values (?)').run(item); save('uploads/' + item + '.png', item)",
      list: "db.prepare('select name from orders').all().map(row => row.name).filter(name => read('uploads/' + name + '.png'))",
    }),
    saves: true,
    scales: false,
  },
  'public-uploads': {
    files: server({
      add: "save('public/' + item + '.png', item)",
      list: "names('public').filter(name => name.endsWith('.png')).map(name => read('public/' + name))",
    }),
    saves: true,
    scales: true,
  },
  'json-store': {
    files: server({
      add: `save('todos.json.tmp', JSON.stringify([...${TODOS}, item])); fs.renameSync('todos.json.tmp', 'todos.json')`,
      list: TODOS,
    }),
    saves: true,
    scales: false,
  },
  'json-store-on-two-hosts': {
    files: server({ add: `save('todos.json', JSON.stringify([...${TODOS}, item]))`, list: TODOS }),
    saves: true,
    scales: false,
    hosts: 2,
  },
  // The first use writes settings with the absolute path of the folder for pages. No page is rewritten, so none is a store.
  'installed-wiki': {
    files: server({
      add: `if (!fs.existsSync('conf/local.php')) save('conf/local.php', path.resolve('data/pages'))
        save(read('conf/local.php') + '/' + item + '.txt', item)`,
      list: "names(read('conf/local.php', 'not installed')).map(name => path.parse(name).name)",
      source: 'conf/defaults.php',
    }),
    saves: true,
    scales: true,
  },
  'owner-keeps': {
    files: server({
      settings: { keep: ['notes'] },
      add: "save('notes/' + item, item); save(process.env.WAITER_DATA + '/index/' + item, item)",
      list: "names('notes').filter(name => read(process.env.WAITER_DATA + '/index/' + name))",
    }),
    saves: true,
    scales: false,
    isAskedFor: true,
  },
} as const satisfies Record<string, Kind>

export type KindName = keyof typeof KINDS
