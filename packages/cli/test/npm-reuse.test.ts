import { spawnSync } from 'node:child_process'
import { chmodSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { createFolder, type Files } from './support/folders.ts'
import { planFiles } from './support/plans.ts'

const MANIFEST = { dependencies: { a: '1' }, scripts: { build: 'make', start: 'node a.js' } }
const lock = (entry: object) => ({ 'package-lock.json': { packages: { '': {}, 'node_modules/a': entry } } })
const APP = { 'package.json': MANIFEST, ...lock({ version: '1.0.0', resolved: 'https://npm.example/a.tgz' }) }
/** Each call adds its name to a file of the package, in place. The call that `$FAILS` names fails. */
const NPM = `#!/bin/sh
[ "$1" = -v ] && exec echo "$NPM_VERSION"
[ "$1" = "$FAILS" ] && exit 1
[ "$1" = ci ] && rm -rf node_modules
mkdir -p node_modules; echo "$1$5" >> node_modules/a; echo "$1$5" >> calls`
const [COLD, WARM] = ['ci--ignore-scripts rebuild run', 'rebuild run']

/** Returns a function that builds a new folder with one cache. It returns npm's calls, and what they made of the package. */
function openHost(t: Test) {
  const host = createFolder(t, { npm: NPM, node: '#!/bin/sh\necho "$NODE_VERSION"' })
  for (const name of ['npm', 'node']) chmodSync(join(host, name), 0o755)
  return async (files: Files, variables: NodeJS.ProcessEnv = {}) => {
    const [{ script }, cwd] = [await planFiles(t, files), createFolder(t, files)]
    const env = { PATH: `${host}:/bin:/usr/bin`, WAITER_BUILD_CACHE: join(host, 'cache'), ...variables }
    spawnSync('/bin/sh', ['-c', script!], { cwd, env })
    const read = (path: string): string => readFileSync(join(cwd, path), 'utf8').trim().replaceAll('\n', ' ')
    return { calls: read('calls'), made: read('node_modules/a') }
  }
}

t.test('node_modules is reused as it was before any script, until an input of the installation changes', async t => {
  const build = openHost(t)
  t.strictSame(await build(APP), { calls: COLD, made: COLD })
  for (const text of ['1', '2'])
    t.strictSame(await build({ ...APP, 'a.js': text }, { OTHER: text }), { calls: WARM, made: COLD })
  const changes: readonly (readonly [Files, NodeJS.ProcessEnv?])[] = [
    [lock({ version: '1.0.1' })],
    [{ 'package.json': { ...MANIFEST, overrides: {} } }],
    [{ '.npmrc': 'omit=optional' }],
    [{}, { NODE_VERSION: '26' }],
    [{}, { NPM_VERSION: '12' }],
    [{}, { NPM_CONFIG_OMIT: 'optional' }],
  ]
  for (const [files, variables] of changes) {
    t.equal((await build({ ...APP, ...files }, variables)).calls, COLD, JSON.stringify([files, variables]))
    t.equal((await build(APP)).calls, COLD, 'only one copy is kept')
  }
})

t.test('npm installs as usual without a cache, and after a step has failed', async t => {
  const build = openHost(t)
  t.equal((await build(APP, { WAITER_BUILD_CACHE: '' })).made, 'ci run')
  t.equal((await build(APP, { WAITER_BUILD_CACHE: '/dev/null' })).made, COLD)
  t.equal((await build(APP, { FAILS: 'ci' })).made, 'install run')
  t.equal((await build(APP, { FAILS: 'rebuild' })).made, 'ci run')
})

t.test('an installation that may depend on the code is not reused', async t => {
  const rows: readonly Files[] = [
    { 'package.json': { ...MANIFEST, scripts: { ...MANIFEST.scripts, postinstall: 'patch-package' } } },
    { 'package.json': { ...MANIFEST, workspaces: ['apps/*'] } },
    { 'binding.gyp': '' },
    { 'npm-shrinkwrap.json': '{}' },
    { 'package-lock.json': { lockfileVersion: 1 } },
    lock({ resolved: 'file:vendor/a.tgz' }),
    lock({ resolved: 'libs/a', link: true }),
    lock({ resolved: 'git+ssh://git.example/a.git#0' }),
    { 'waiter-app.yaml': 'build: npm ci && make' },
  ]
  for (const files of rows)
    t.notMatch((await planFiles(t, { ...APP, ...files })).script, /WAITER_BUILD_CACHE/, JSON.stringify(files))
})
