// `npm start`: installs what is missing, then runs Waiter on the pinned Node in the foreground.
import { join } from 'node:path'
import { fillCompileCache } from './lib/fill-compile-cache.mjs'
import { runInForeground } from './lib/foreground.mjs'
import { requireFreePort } from './lib/free-port.mjs'
import { ensureInstalled, isInstalled, ROOT } from './lib/install.mjs'

const args = process.argv.slice(2)
if (!isInstalled()) {
  await requireFreePort(args)
  ensureInstalled({ dev: false })
}
fillCompileCache()
await runInForeground(join(ROOT, 'packages/server/src/main.ts'), { stdin: 'ignore' })
