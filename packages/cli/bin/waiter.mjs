#!/usr/bin/env node
// `waiter`: installs and builds what is missing, and runs the command.
import { existsSync } from 'node:fs'
import { runInForeground } from '../../../scripts/lib/foreground.mjs'
import { requireFreePort } from '../../../scripts/lib/free-port.mjs'
import { ensureInstalled, isInstalled } from '../../../scripts/lib/install.mjs'
import { findProgram } from '../../../scripts/lib/programs.mjs'

const args = process.argv.slice(2)
if (!isInstalled()) {
  if (args[0] === 'up') await requireFreePort(args.slice(1))
  ensureInstalled({ dev: false })
}
const program = findProgram('cli')
if (!existsSync(program)) {
  console.error('waiter: this package was not built. Pack or install it again, without --ignore-scripts.')
  process.exit(1)
}
// Options may precede the command. Another command that has such a word only starts a little later.
const isServer = args.some(word => /^(up|supervise|reload|setup|join)$/.test(word))
await runInForeground(program, { isServer })
