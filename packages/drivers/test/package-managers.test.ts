// A stand-in for npm shows what a build's command gets. test/deploy/package-managers.test.ts runs the real programs.
import { spawnSync } from 'node:child_process'
import { chmodSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import type { BuildOrder } from '@waiter/services'
import t, { type Test } from 'tap'
import { composeBuildCommand, listBuildInputs } from '../src/tasks/build-inputs.ts'

const NPM = `#!/bin/sh
touch ~/asked
if [ "$1" = -v ]; then echo "$VERSION"; else echo "$GLOBAL_SETTINGS"; cat ~/.npmrc 2>/dev/null; true; fi`
const SHOW = 'echo "$npm_config_allow_git,$npm_config_allow_remote,$npm_config_dangerously_allow_all_scripts"'
const APP = { 'package.json': '{}' }

type Files = NonNullable<Parameters<Test['testdir']>[0]>

function build(t: Test, app: Files, variables: Record<string, string> = {}, command = SHOW) {
  const root = t.testdir({ bin: { npm: NPM }, home: {}, app })
  chmodSync(join(root, 'bin/npm'), 0o755)
  const env = { PATH: `${root}/bin:/usr/bin:/bin`, HOME: join(root, 'home'), VERSION: '12.2.3', ...variables }
  const script = composeBuildCommand({ command } as BuildOrder)
  const { stdout, stderr } = spawnSync('/bin/sh', ['-c', script], { cwd: join(root, 'app'), env, encoding: 'utf8' })
  return { shown: stdout.trim(), said: stderr, hasAsked: existsSync(join(root, 'home/asked')) }
}

const ROWS: readonly (readonly [title: string, Files, Record<string, string>, shown: string, said: RegExp])[] = [
  ['npm 12 gets the defaults of npm 11', APP, {}, 'all,all,true', /lets npm 12 run the install scripts/],
  ['npm 11 gets nothing', APP, { VERSION: '11.19.1', WAITER_NPM_RULES: 'allow-git=none' }, ',,', /^$/],
  ["the project's list counts", { 'package.json': '{"allowScripts": {}}' }, {}, 'all,all,', /of package\.json, npm 12/],
  [
    'the list of an inner package counts',
    { ...APP, apps: { 'my web': { 'package.json': '{"allowScripts":{"a":false}}' } } },
    {},
    'all,all,',
    /of apps\/my web\/package\.json,/,
  ],
  [
    'the list of a dependency does not count',
    { ...APP, node_modules: { a: { 'package.json': '{"allowScripts":{}}' } } },
    {},
    'all,all,true',
    /has no allowScripts/,
  ],
  ["the project's .npmrc counts", { ...APP, '.npmrc': 'allow-git=root\nallow-scripts[]=a' }, {}, ',all,', /a setting/],
  ["the host's settings count", APP, { GLOBAL_SETTINGS: 'allow-remote = "none"' }, 'all,,true', /lets npm/],
  [
    "the settings of Waiter's user count",
    APP,
    { WAITER_NPM_RULES: 'strict-allow-scripts=true' },
    'all,all,',
    /setting/,
  ],
  ['a comment does not count', { ...APP, '.npmrc': '; allow-git=none' }, {}, 'all,all,true', /lets npm/],
]

for (const [title, files, variables, shown, said] of ROWS)
  t.test(title, async t => {
    const result = build(t, files, variables)
    t.equal(result.shown, shown)
    t.match(result.said, said)
  })

t.test('npm 12 gets npm-shrinkwrap.json as its lock file', async t => {
  const files = { ...APP, 'npm-shrinkwrap.json': 'wrapped', 'package-lock.json': 'ignored by npm 11' }
  t.equal(build(t, files, {}, 'cat package-lock.json').shown, 'wrapped')
})

t.test('a build without a package.json starts npm only if its command names it', async t => {
  t.strictSame(build(t, { 'main.go': '' }), { shown: ',,', said: '', hasAsked: false })
  t.equal(build(t, { 'main.go': '' }, {}, `: npx tool; ${SHOW}`).shown, 'all,all,true')
})

t.test('only a Yarn that Waiter has chosen may convert the lock file', async t => {
  const show = (version: string, files: Files = APP): string =>
    build(t, files, {}, `: @yarnpkg/cli-dist@${version} && echo $YARN_ENABLE_IMMUTABLE_INSTALLS`).shown
  t.strictSame(
    [show('4'), show('4.5.0'), show('4', { '.yarnrc.yml': 'enableImmutableInstalls: true' })],
    ['false', '', ''],
  )
})

t.test('the steps before the command are no input of a build, so an unchanged folder keeps its release', async t => {
  const order = { token: 'shop', user: 'ann', source: 'sha256:0', command: 'npm ci', env: {} } as BuildOrder
  t.strictSame(listBuildInputs(order, []), ['shop', 'ann', 'sha256:0', 'npm ci', []])
})
