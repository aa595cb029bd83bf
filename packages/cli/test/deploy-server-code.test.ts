import t from 'tap'
import type { Files } from './support/folders.ts'
import { planFiles } from './support/plans.ts'

const SITE = { 'index.html': '', 'app.js': "import { a } from './a.js'\nrouter.listen(a)", 'Thumbs.db': '' }
const KEY = '-----BEGIN OPENSSH PRIVATE KEY-----\nnone'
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
      .concat('config.ini', 'nginx.conf', 'docker-compose.yml', 'compose.prod.yaml', 'old/index.html.bak')
      .map(path => [SITE, path, ''] as const),
    [SITE, 'credentials.json', '{"client_secret": "a1"}'],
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
  const plain = { 'desktop.ini': '', 'ca.pem': '-----BEGIN CERTIFICATE-----', 'en/auth.json': { password: 'Password' } }
  const bundle = { 'bundle.js': `${EXPRESS}\n${'a();\n'.repeat(50_000)}` }
  t.strictSame((await planFiles(t, { ...SITE, ...hidden, ...boilerplate, ...bundle, ...plain })).start, { static: '.' })
  const tools = {
    'resize.py': 'import PIL',
    'words.db': '',
    'tox.ini': '',
    'dev.key': KEY,
    'scripts/preview.js': EXPRESS,
    'vite.config.js': EXPRESS,
  }
  t.strictSame((await planFiles(t, { ...VITE, ...tools })).start, { static: 'dist' })
})

t.test('a site publishes a private key only if its owner names it', async t => {
  const rows: readonly (readonly [site: Files, directory: string, path: string, text: string])[] = [
    [SITE, '.', 'id_rsa', KEY],
    [SITE, '.', 'keys/deploy.pem', KEY.replace('OPENSSH', 'RSA')],
    [SITE, '.', 'shop-1a2b.json', JSON.stringify({ private_key: KEY })],
    [VITE, 'dist', 'public/shop.p12', ''],
  ]
  for (const [site, directory, path, text] of rows) {
    const files = { ...site, [path]: text, 'waiter-app.yaml': { static: directory } }
    const message = await planFiles(t, files).catch(error => error.message)
    t.match(message, `private keys: ${path}.`)
    for (const remedy of [{ 'waiter-app.yaml': message.split('\n').at(-1) }, { '.waiterignore': path }])
      t.strictSame((await planFiles(t, { ...files, ...remedy })).start, { static: directory })
  }
})
