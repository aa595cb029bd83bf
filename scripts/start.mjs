// `npm start`: installs and builds what is missing, then runs Waiter on the pinned Node in the foreground.
import { runInForeground } from './lib/foreground.mjs'
import { requireFreePort } from './lib/free-port.mjs'
import { ensureInstalled, isInstalled } from './lib/install.mjs'
import { findProgram } from './lib/programs.mjs'

const args = process.argv.slice(2)
if (!isInstalled()) {
  await requireFreePort(args)
  ensureInstalled({ dev: false })
}
await runInForeground(findProgram('server'), { isServer: true })
