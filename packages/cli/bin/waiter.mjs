#!/usr/bin/env node
// `waiter`: runs on the machine's own Node (20 or newer) and hands over to the pinned one. Plain JavaScript.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { runInForeground } from '../../../scripts/lib/foreground.mjs'
import { requireFreePort } from '../../../scripts/lib/free-port.mjs'
import { ensureInstalled, isInstalled, ROOT } from '../../../scripts/lib/install.mjs'

const args = process.argv.slice(2)
if (!isInstalled()) {
  if (args[0] === 'up') await requireFreePort(args.slice(1))
  ensureInstalled({ dev: false })
}
// A checkout runs its sources. The package has compiled files instead: Node strips no types below node_modules.
const program = ['packages/cli/src/main.ts', 'dist/cli/src/main.js'].map(file => join(ROOT, file)).find(existsSync)
if (program === undefined) {
  console.error('waiter: this package was not compiled. Pack or install it again, without --ignore-scripts.')
  process.exit(1)
}
await runInForeground(program, { stdin: 'inherit' })
