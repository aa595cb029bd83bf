/** Packs a copy of the checkout, and uses the result as another user on the machine's own Node. */
// Too long for CI, which has test/project/image.test.ts.
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { request, startGuard } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { readJson } from '../../scripts/package/workspaces.ts'
import { borrowModules, copyCheckout } from '../support/checkout-copy.ts'
import { serveExample } from '../support/installed-package.ts'
import { startLocalRegistry } from '../support/local-registry.ts'
import { SKIPS_LONG_TESTS } from '../support/long-tests.ts'
import { listOpenFolders, MAY_ISOLATE, OtherUser } from '../support/other-user.ts'
import { missing } from '../support/programs.ts'

// Installations write many thousands of files.
const timeout = 1_800_000
t.setTimeout(timeout)

const home = mkdtempSync(join(tmpdir(), 'waiter-package-'))
startGuard(home, true)
const registry = await startLocalRegistry()
t.teardown(() => registry.close())
const { version } = readJson('package.json')
const user = new OtherUser(home, {
  PATH: listOpenFolders().join(':'),
  npm_config_registry: registry.url,
  npm_config_prefix: join(home, 'prefix'),
  npm_config_audit: 'false',
  npm_config_update_notifier: 'false',
})

t.test('npm pack makes one file, with the build and without tests', { timeout }, async t => {
  // A copy of its own, which borrows the installed tools.
  const source = join(home, 'packed')
  copyCheckout(source)
  borrowModules(source)
  t.equal(
    execFileSync('npm', ['pack', '--pack-destination', home], { cwd: source, encoding: 'utf8' }),
    `waiter-${version}.tgz\n`,
  )
  const files = (await user.run(`tar -tf waiter-${version}.tgz`)).split('\n')
  for (const file of ['cli-main.js', 'LICENSES.txt', 'bom.cdx.json']) t.ok(files.includes(`package/dist/${file}`), file)
  t.strictSame(
    files.filter(file => /\/(?:test|testkit|benchmarks|node_modules)\/|\.ts$/.test(file)),
    [],
  )
})

t.test('npm install -g', { timeout }, async t => {
  await user.run(`npm install -g ./waiter-${version}.tgz`)
  const libraries = readdirSync(join(home, 'prefix/lib/node_modules/waiter/node_modules'))
  t.strictSame(
    libraries.filter(name => !name.startsWith('.')),
    [`node-linux-${process.arch}`],
  )
  await serveExample(user, 'prefix/bin/waiter', async port => {
    t.match(await user.run(`prefix/bin/waiter --url http://127.0.0.1:${port} status`), /^hello +running /m)
    await checkDashboard(t, port)
  })
})

t.test(
  'waiter setup copies an installed package',
  { timeout, skip: SKIPS_LONG_TESTS || !MAY_ISOLATE || missing('systemctl') },
  async t => {
    await user.run(`mkdir project; cd project; echo {} > package.json; npm install ../waiter-${version}.tgz`)
    const root = join(home, 'image')
    execFileSync(join(home, 'project/node_modules/.bin/waiter'), ['setup', '--root', root, '--yes'])
    t.match(readFileSync(join(root, 'etc/passwd'), 'utf8'), /^waiter:/m)
    const plan = execFileSync(join(root, 'opt/waiter/current/bin/waiter'), ['setup', '--root', root], {
      encoding: 'utf8',
    })
    t.notMatch(plan, /copy|write|remove/, 'the copy finds itself installed')
  },
)

t.test('each library runs the example of its README alone', { timeout, skip: SKIPS_LONG_TESTS }, async t => {
  execFileSync('npm', ['run', 'pack:libraries', '--', join(home, 'libraries')])
  for (const [name, file, output] of [
    ['raft-ts', 'raft-ts', /(?:value: 'hello'.*){3}/s],
    ['@waiter/proxy', 'waiter-proxy', /^hello from \/greeting\n$/],
    ['@waiter/gossip', 'waiter-gossip', /^router-1 has load 3\n$/],
  ] as const) {
    await user.run(`mkdir ${file}; cd ${file}; echo {} > package.json; npm install ../libraries/${file}-*.tgz`)
    const readme = readFileSync(join(home, file, 'node_modules', name, 'README.md'), 'utf8')
    writeFileSync(join(home, file, 'example.mts'), /```ts\n(.*?)```/s.exec(readme)?.[1] ?? '')
    t.match(
      await user.run(`PATH=prefix/lib/node_modules/waiter/node_modules/.bin:$PATH node ${file}/example.mts`),
      output,
      name,
    )
  }
  const examples = ['proxy', 'gossip'].map(name => join(home, `waiter-${name}/example.mts`))
  const check = '--ignoreConfig --noEmit --skipLibCheck --module nodenext --lib es2024 --types node'.split(' ')
  t.match(
    spawnSync('node_modules/.bin/tsc', [...check, ...examples], { encoding: 'utf8' }),
    { status: 0, stdout: /^$/ },
    'with types',
  )
})

async function checkDashboard(t: Test, port: number): Promise<void> {
  const page = await request({ port, headers: { accept: 'text/html' } })
  const [, folder] = /src="([^"]+)\/main\.ts"/.exec(page.text) ?? []
  t.match(page.text, `href="${folder}/state/stream.ts"`, 'the dashboard preloads its modules')
  for (const file of ['main.ts', 'base.css', 'service/log.ts', 'libraries/uplot.js'])
    t.equal((await request({ port, path: `${folder}/${file}` })).status, 200, file)
}
