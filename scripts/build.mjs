// Runs a program of scripts/package on the pinned Node, also in a fresh clone: `node scripts/build.mjs NAME [ARGUMENTS]`.
//
// `npm pack` comes here through the script `prepack`. An installation from Git runs only `prepare`, but so does every
// `npm install` in a checkout, which needs no build. npm sets _PACOTE_NO_PREPARE_ only while it prepares a Git dependency.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { ensureInstalled, pinnedNode, ROOT } from './lib/install.mjs'

// npm passes its options on. With these two it would not install the compiler here.
delete process.env.npm_config_global
delete process.env.npm_config_dry_run
// An installation from here runs `prepare` again, which must not build.
delete process.env._PACOTE_NO_PREPARE_
ensureInstalled({ dev: true })
const [name, ...args] = process.argv.slice(2)
// The compiler runs briefly and allocates much. These flags save a third of its processor time.
const flags = ['--no-opt', '--single-threaded-gc', '--min-semi-space-size=128', '--max-semi-space-size=128']
const { status } = spawnSync(pinnedNode(), [...flags, join(ROOT, 'scripts/package', `${name}.ts`), ...args], {
  stdio: 'inherit',
})
process.exit(status ?? 1)
