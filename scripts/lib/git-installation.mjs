// To install from Git, npm clones the repository, runs `npm install` in the clone, runs `prepare`, and unpacks the result.
// Before npm 12, the inner `npm install` inherits `-g`. It then replaces the target folder with a link to the clone, which npm
// deletes in the end. This happens to every package that has workspaces or a `prepare` script.
//
// The outer npm must not write into the target folder meanwhile. But it unpacks all packages at once, and the pinned Node belongs
// there. Only a package with `bundleDependencies` is unpacked before its dependencies, so package.json has that list. Its one name
// is no dependency: npm neither packs nor fetches it.
import { existsSync, mkdirSync, realpathSync, unlinkSync, writeFileSync } from 'node:fs'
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

/** Replaces the link to the clone with a folder, into which the outer npm unpacks Waiter and then Node. */
export function repairGlobalInstallation() {
  const target = join(process.env.npm_config_global_prefix ?? '', 'lib/node_modules/waiter')
  if (!existsSync(CLONE_MARK) || !existsSync(target) || realpathSync(target) !== realpathSync(ROOT)) return
  unlinkSync(target)
  mkdirSync(target)
}
