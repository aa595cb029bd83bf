import t from 'tap'
import type { Files } from './support/folders.ts'
import { planFiles } from './support/plans.ts'

const SITE = { 'index.html': '', 'app.js': "import { a } from './a.js'\nrouter.listen(a)", 'Thumbs.db': '' }
const VITE = { ...SITE, 'package.json': { scripts: { build: 'vite build' }, devDependencies: { vite: '7' } } }
const EXPRESS = "const express = require('express')"

t.test('a folder with server code is a site only if its owner says so', async t => {
  const rows: readonly (readonly [site: Files, path: string, text: string, line?: string])[] = [
    [SITE, 'forms/contact.php', '', 'cmd: exec sh .waiter/apache.sh .'],
    [SITE, 'index.php', '', 'cmd: exec sh .waiter/apache.sh .'],
    [SITE, 'backend.py', '', 'cmd: python3 backend.py'],
    [SITE, 'config.ru', '', 'cmd: bundle exec rackup'],
    [SITE, 'server.js', "import http from 'node:http'\nhttp.createServer(answer)", 'cmd: node server.js'],
    [SITE, 'db.js', "import {\n  Pool,\n} from 'pg'"],
    [SITE, 'api/mail.ts', 'export default async function handler(req: Request, res: Response) {}'],
    [SITE, 'netlify/functions/pay.js', 'exports.handler = async () => {}'],
    [SITE, 'members/.htaccess', 'AuthType Basic\nRequire valid-user'],
    ...['a.rb', 'main.go', 'src/A.java', 'login.jsp', 'Default.ASPX', 'a.asp', 'form.pl', 'cgi-bin/count']
      .concat('WEB-INF/web.xml', 'shop.jar', 'users.db', 'data/shop.sqlite3', 'dump.sql')
      .map(path => [SITE, path, ''] as const),
    [VITE, 'public/users.db', ''],
    [VITE, 'api/mail.php', ''],
    [VITE, 'server/index.js', EXPRESS, 'cmd: node server/index.js'],
    [VITE, 'app.py', 'from flask import Flask'],
  ]
  for (const [site, path, text, line = 'cmd: '] of rows) {
    const files = { ...site, [path]: text }
    const start = { static: site === SITE ? '.' : 'dist' }
    const { message } = await planFiles(t, files).then(
      () => ({ message: '' }),
      error => error,
    )
    for (const part of [`files for a server: ${path}.`, `\n  ${line}`, `\n  static: ${start.static}`])
      t.ok(message.includes(part), `${path}: ${part}`)
    for (const remedy of [{ 'waiter-app.yaml': start }, { '.waiterignore': path }])
      t.strictSame((await planFiles(t, { ...files, ...remedy })).start, start)
  }
})

t.test('scripts for browsers, and tools that the site leaves out, need no line', async t => {
  const hidden = { '.github/check.py': '', 'node_modules/a/demo.php': '', 'deploy.sh': '' }
  const boilerplate = { '.htaccess': '<FilesMatch "\\.bak$">\n  Require all denied\n</FilesMatch>' }
  const bundle = { 'bundle.js': `${EXPRESS}\n${'a();\n'.repeat(50_000)}` }
  t.strictSame((await planFiles(t, { ...SITE, ...hidden, ...boilerplate, ...bundle })).start, { static: '.' })
  const tools = { 'resize.py': 'import PIL', 'words.db': '', 'scripts/preview.js': EXPRESS, 'vite.config.js': EXPRESS }
  t.strictSame((await planFiles(t, { ...VITE, ...tools })).start, { static: 'dist' })
})
