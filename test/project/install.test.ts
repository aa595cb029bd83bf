import { spawnSync } from 'node:child_process'
import { chmodSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'

const FAKE_NPM = `
const source = process.argv.at(-1)
require('node:fs').appendFileSync('calls', source + ' ')
process.exit(source === process.env.WORKS ? 0 : 1)
`

for (const [story, works, calls, status] of [
  ["the first start installs from npm's cache", '--prefer-offline', '--prefer-offline ', 0],
  ['it asks the registry if the cache is too old', '--prefer-online', '--prefer-offline --prefer-online ', 0],
  ['it fails if neither works', '', '--prefer-offline --prefer-online ', 1],
] as const) {
  t.test(story, async t => {
    const cwd = t.testdir({
      'package.json': '{}',
      'package-lock.json': JSON.stringify({ packages: { 'node_modules/a': { version: '1.0.0' } } }),
      'npm.js': FAKE_NPM,
      'main.mjs': "import { ensureInstalled } from './scripts/lib/install.mjs'\nensureInstalled({ dev: false })",
      scripts: { lib: { 'install.mjs': readFileSync('scripts/lib/install.mjs') } },
    })
    const env = { npm_execpath: join(cwd, 'npm.js'), WORKS: works }
    t.equal(spawnSync(process.execPath, ['main.mjs'], { cwd, env }).status, status)
    t.equal(readFileSync(join(cwd, 'calls'), 'utf8'), calls)
  })
}

const LAUNCH = `
const [node, kind] = process.argv.slice(2)
Object.defineProperty(process.versions, 'node', { value: node })
Object.defineProperty(process, 'arch', { value: 'test' })
const { runInForeground } = await import('./scripts/lib/foreground.mjs')
await runInForeground('program.mjs', { isServer: kind === 'server' })
`
const PINNED = '#!/bin/sh\necho pinned'
/** With musl, the loader that the pinned Node names is missing in the same way. */
const BROKEN = '#!/absent/loader'

for (const [story, node, kind, pinned, expected] of [
  ['the server gets the pinned Node', '26.0.0', 'server', PINNED, { status: 0, stdout: 'pinned' }],
  ["the client stays on the machine's Node", '26.0.0', 'client', PINNED, { status: 0, stdout: 'own' }],
  ['so does the server if the pinned Node does not start', '27.1.0', 'server', BROKEN, { status: 0, stdout: 'own' }],
  ['an older Node is refused', '24.21.0', 'client', PINNED, { status: 1, stderr: /needs Node 26 .* is 24\.21\.0/ }],
] as const)
  t.test(story, async t => {
    const lib = Object.fromEntries(
      ['install.mjs', 'foreground.mjs'].map(name => [name, readFileSync(`scripts/lib/${name}`)]),
    )
    const cwd = t.testdir({
      'main.mjs': LAUNCH,
      'program.mjs': "console.log('own')",
      scripts: { lib },
      node_modules: { 'node-linux-test': { bin: { node: pinned } } },
    })
    chmodSync(join(cwd, 'node_modules/node-linux-test/bin/node'), 0o755)
    t.match(spawnSync(process.execPath, ['main.mjs', node, kind], { cwd, encoding: 'utf8' }), expected)
  })
