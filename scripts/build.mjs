// Builds packages on the pinned Node, also in a fresh clone. npm runs this file for the scripts that `STEPS` names.
import { spawnSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { isInGitClone, markGitClone, repairGlobalInstallation } from './lib/git-installation.mjs'
import { ensureInstalled, pinnedNode, ROOT } from './lib/install.mjs'
import { ensureBuilt } from './lib/programs.mjs'

const STEPS = {
  prepack: buildAnew,
  // An installation from Git runs only `prepare`, twice. Every `npm install` in a checkout runs it too, and needs nothing.
  prepare() {
    if (isInGitClone()) {
      buildAnew()
      markGitClone()
    } else repairGlobalInstallation()
  },
  'pack:libraries'() {
    install({ dev: false })
    const args = [join(ROOT, 'scripts/package/pack-libraries.ts'), ...process.argv.slice(3)]
    process.exitCode = spawnSync(pinnedNode(), args, { stdio: 'inherit' }).status ?? 1
  },
}

STEPS[process.argv[2]]()

/** A package must not contain the chunks of earlier builds. */
function buildAnew() {
  install({ dev: false })
  rmSync(join(ROOT, 'dist'), { recursive: true, force: true })
  if (!ensureBuilt()) process.exit(1)
}

function install(options) {
  // npm passes its options on. With these, the tools of the build would not be installed here, or `prepare` would build again.
  for (const name of ['npm_config_global', 'npm_config_location', 'npm_config_dry_run', '_PACOTE_NO_PREPARE_'])
    delete process.env[name]
  ensureInstalled(options)
}
