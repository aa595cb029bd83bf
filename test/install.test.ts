import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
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
