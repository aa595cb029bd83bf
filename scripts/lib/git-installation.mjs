// Runs on the machine's own Node (20 or newer): plain JavaScript, no dependencies.
//
// To install from Git, npm clones the repository, runs `npm install` in the clone, runs `prepare`, and unpacks the result.
// With `-g`, the inner `npm install` inherits that option. It replaces the target folder with a link to the clone, which npm
// deletes in the end. This happens to every package that has workspaces or a `prepare` script.
import { cpSync, existsSync, mkdirSync, readdirSync, realpathSync, unlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from './install.mjs'

/** Tells npm's clone from a checkout, where `npm link` makes the same link on purpose. */
const CLONE_MARK = join(ROOT, 'node_modules', '.git-clone')

/** Whether this process is part of the inner `npm install`. */
export function isInGitClone() {
  return process.env._PACOTE_NO_PREPARE_ !== undefined
}

export function markGitClone() {
  writeFileSync(CLONE_MARK, '')
}

/** Replaces the link to the clone with a folder, and puts back the pinned Node, which npm had unpacked there. */
export function repairGlobalInstallation() {
  const target = join(process.env.npm_config_global_prefix ?? '', 'lib/node_modules/waiter')
  if (!existsSync(CLONE_MARK) || !existsSync(target) || realpathSync(target) !== realpathSync(ROOT)) return
  unlinkSync(target)
  mkdirSync(target)
  for (const name of readdirSync(join(ROOT, 'node_modules')).filter(name => name.startsWith('node-linux-')))
    cpSync(join(ROOT, 'node_modules', name), join(target, 'node_modules', name), { recursive: true })
}
