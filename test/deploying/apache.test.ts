/** The detected plan for PHP, with the real Apache. The test plays the router. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { freePort, request, waitForLine } from '@waiter/testkit'
import t from 'tap'
import { createFolder, writeFiles } from '../../packages/cli/test/support/folders.ts'
import { planFiles } from '../../packages/cli/test/support/plans.ts'
import { missing } from '../support/programs.ts'

const PRIVATE = ['.env', 'waiter-app.yaml', 'a.sqlite', 'a.db-wal', 'inner/a.txt', 'pages/a.txt']
const FILES = {
  ...Object.fromEntries(PRIVATE.map(path => [path, '# private'])),
  'index.php': `<?php session_start();
echo "$_SERVER[REQUEST_SCHEME] $_SERVER[SERVER_PORT] $_SERVER[REMOTE_ADDR] $_ENV[COLOUR]";`,
  '.htaccess': `Require all granted
RewriteEngine on
RewriteRule ^pages/ - [F]
RewriteCond %{REQUEST_FILENAME} !-f
RewriteCond %{REQUEST_FILENAME} !-d
RewriteRule ^ index.php [L]`,
  'read.php': "<?php readfile('uploads/a.txt');",
  'inner/.htaccess': 'Deny from all',
}

t.test('Apache follows .htaccess, and hides private files', { skip: missing('/usr/sbin/apache2') }, async t => {
  const { start, files } = await planFiles(t, FILES)
  const cwd = createFolder(t, { ...FILES, ...files })
  const data = createFolder(t, { '.kept/uploads/a.txt': 'kept', '.kept/uploads/a.db': '' })
  symlinkSync(join(data, '.kept/uploads'), join(cwd, 'uploads'))
  const port = await freePort()
  const env = {
    PATH: process.env['PATH'],
    HOST: '127.0.0.1',
    PORT: `${port}`,
    WAITER_DATA: data,
    WAITER_SANDBOX: data,
    COLOUR: 'red',
  }
  // When Apache stops, it signals its whole process group.
  const apache = spawn('sh', ['-c', `${'cmd' in start && start.cmd} 2>&1`], { cwd, env, detached: true })
  t.teardown(async () => void (apache.kill() && (await once(apache, 'exit'))))
  await waitForLine(apache.stdout, /resuming normal operations/)
  const headers = { host: 'shop.test', 'x-forwarded-proto': 'https', 'x-forwarded-for': '127.0.0.9, 192.0.2.1' }
  const get = (path: string) => request({ port, path, headers })

  t.equal((await get('/routed/export.sql')).text, 'https 443 192.0.2.1 red')
  t.equal(readdirSync(join(data, 'php-sessions')).length, 1)
  t.equal((await request({ port, path: '/' })).text, `http ${port} 127.0.0.1 red`)
  t.equal((await get('/uploads/a.txt')).text, 'kept')
  t.match(await get('/uploads'), { status: 301, headers: { location: 'https://shop.test/uploads/' } })
  for (const path of [...PRIVATE, '%2eenv', 'a.sqlite/x', '.waiter/apache.sh', 'uploads/a.db', 'uploads/'])
    t.equal((await get(`/${path}`)).status, 403, path)

  const read = async () =>
    new Set(await Promise.all(Array.from({ length: 8 }, async () => (await get('/read.php')).text)))
  t.strictSame(await read(), new Set(['kept']))
  rmSync(join(cwd, 'uploads'))
  writeFiles(cwd, { 'uploads/a.txt': 'saved' })
  t.strictSame(await read(), new Set(['saved']), 'no worker remembers the target of a replaced link')
})

t.test('without mod_php, the build names the packages', async t => {
  const { script, files = {} } = await planFiles(t, FILES)
  const cwd = createFolder(t, files)
  const env = { PATH: process.env['PATH'], APACHE_MODULES: cwd }
  const result = spawnSync('sh', ['-c', script!], { cwd, env, encoding: 'utf8' })
  t.match(result, { status: 127, stderr: /apt-get install .*libapache2-mod-php/ })
})
