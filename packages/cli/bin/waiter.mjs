#!/usr/bin/env node
import { join } from 'node:path'
import { runInForeground } from '../../../scripts/lib/foreground.mjs'
import { requireFreePort } from '../../../scripts/lib/free-port.mjs'
import { ensureInstalled, isInstalled, ROOT } from '../../../scripts/lib/install.mjs'

const args = process.argv.slice(2)
if (!isInstalled()) {
  if (args[0] === 'up') await requireFreePort(args.slice(1))
  ensureInstalled({ dev: false })
}
const program = join(ROOT, 'packages/cli/src/main.ts')
await runInForeground(program, { stdin: 'inherit' })
