/**
 * Follows docs/operations/installing.md with each npm, as another user who cannot see the checkout.
 * It gets the versions of npm from the registry, and needs the commit of the latest release in the Git history.
 */
// Too long for CI, which has test/project/image.test.ts.
import { execFileSync } from 'node:child_process'
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startGuard } from '@waiter/testkit'
import t from 'tap'
import { readJson } from '../../scripts/package/workspaces.ts'
import { copyWithoutTools } from '../support/checkout-copy.ts'
import { readExamples } from '../support/console-examples.ts'
import { serveExample } from '../support/installed-package.ts'
import { startLocalRegistry } from '../support/local-registry.ts'
import { listOpenFolders, OtherUser } from '../support/other-user.ts'
import { COMMITS, LATEST_RELEASE } from '../support/released.ts'

// Installations write many thousands of files.
const timeout = 3_600_000
t.setTimeout(timeout)

const PAGE = readFileSync('docs/operations/installing.md', 'utf8')
const [pack, install, start] = readExamples(PAGE)
const WAYS = [...PAGE.matchAll(/^\| ([^|`]+?) +\|(?: `(.+?)`)? +\| `(.+) up` +\|$/gm)].map(
  ([, purpose = '', command = '', waiter = '']) => ({ purpose, command, waiter }),
)
const UNINSTALL = /^npm uninstall .*/m.exec(PAGE)?.[0] ?? ''
const { version } = readJson('package.json')

const scratch = mkdtempSync(join(tmpdir(), 'waiter-installing-'))
chmodSync(scratch, 0o755)
startGuard(scratch, true)

t.test('the page has the commands that this test expects', async t => {
  t.strictSame([pack?.command, start?.command, WAYS.length], ['npm pack', 'waiter up', 5])
})

for (const major of [11, 12]) {
  t.test(`npm ${major}`, { timeout }, async t => {
    const home = join(scratch, `home-${major}`)
    /** What npm has asked for, and whether the global folder was Waiter's by then, or a link to its clone. */
    const asked: { name: string; isUnpacked: boolean }[] = []
    const registry = await startLocalRegistry(name =>
      asked.push({ name, isUnpacked: existsSync(join(home, 'prefix/lib/node_modules/waiter/package.json')) }),
    )
    t.teardown(() => registry.close())
    copyWithoutTools(join(home, 'source'))
    const user = new OtherUser(home, {
      PATH: [join(home, 'prefix/bin'), installNpm(major), ...listOpenFolders()].join(':'),
      npm_config_registry: registry.url,
      npm_config_prefix: join(home, 'prefix'),
      npm_config_audit: 'false',
      npm_config_update_notifier: 'false',
    })
    t.teardown(() => rmSync(home, { recursive: true, force: true }))
    t.match(await user.run('npm --version'), new RegExp(`^${major}\\.`))
    await user.run('cd source; git init -q; git add .; git -c user.name=t -c user.email=t@localhost commit -qm test')
    t.equal(await user.run(`cd source; ${pack?.command}; mv ./*.tgz ..`), `${pack?.output}\n`)

    await t.test('the packed file replaces the latest release', { timeout }, async t => {
      await user.run(`npm install -g ${packLatestRelease()}`)
      t.equal(await user.run('waiter --version'), `${LATEST_RELEASE}\n`)
      await user.run(install?.command ?? '')
      t.equal(await user.run('waiter --version'), `${version}\n`)
      await t.resolves(serveExample(user, 'waiter'))
      await user.run(UNINSTALL)
      t.notOk(existsSync(join(home, 'prefix/bin/waiter')), 'the page removes it')
    })

    for (const { purpose, command, waiter } of WAYS)
      await t.test(purpose, { timeout }, async t => {
        await user.run('rm -rf prefix .local node_modules package-lock.json; mkdir prefix; echo {} >package.json')
        // See scripts/lib/git-installation.mjs. Only without npm's cache does the registry see the order of the steps.
        const linksToClone = major < 12 && / -g .*git\+/.test(command)
        if (linksToClone) await user.run('rm -r .npm')
        const before = asked.length
        await user.run(command.replace('URL', `file://${home}/source`))
        if (linksToClone) {
          const first = asked.slice(before).find(({ name }) => name.endsWith('.tgz'))
          t.equal(first?.isUnpacked, true, 'npm unpacks nothing into the folder that its inner run is about to replace')
        }
        t.equal(await user.run(`${waiter} --version`), `${version}\n`)
        await t.resolves(serveExample(user, waiter))
      })
    const names = asked.map(({ name }) => name)
    t.ok(
      names.includes(`node-linux-${process.arch}`) && !names.includes('waiter'),
      'npm has asked for Node, not for Waiter',
    )
  })
}

/** Returns a folder with `npm` and `npx`. */
function installNpm(major: number): string {
  const prefix = join(scratch, `npm-${major}`)
  execFileSync('npm', ['install', '--loglevel=error', '--prefix', prefix, `npm@${major}`])
  const bin = join(prefix, 'bin')
  mkdirSync(bin)
  for (const name of ['npm', 'npx']) symlinkSync(`../node_modules/npm/bin/${name}-cli.js`, join(bin, name))
  return bin
}

function packLatestRelease(): string {
  const source = join(scratch, 'released')
  if (!existsSync(source)) {
    mkdirSync(source)
    execFileSync('bash', ['-o', 'pipefail', '-c', 'git archive "$0" | tar -xC "$1"', COMMITS[LATEST_RELEASE], source])
    execFileSync('npm', ['pack'], { cwd: source })
  }
  return join(source, `waiter-${LATEST_RELEASE}.tgz`)
}
