// `npm run bench|sim|chaos -- NAME [OPTIONS]`: runs one program on the pinned Node. Without a name it lists them.
import { spawn } from 'node:child_process'
import { ensureInstalled, pinnedNode } from './lib/install.mjs'
import { TOOLS } from './lib/tools.mjs'

const [kind, name, ...options] = process.argv.slice(2)
const tools = TOOLS[kind]
if (!Object.hasOwn(tools, name)) {
  const isAsking = name === undefined || name === '--help'
  const lines = Object.entries(tools).map(([name, [, purpose]]) => `  ${name.padEnd(16)} ${purpose}`)
  const usage = [`Usage: npm run ${kind} -- NAME [OPTIONS]`, ...lines].join('\n')
  if (isAsking) console.log(usage)
  else console.error(`npm run ${kind}: unknown name "${name}"\n${usage}`)
  process.exit(isAsking ? 0 : 2)
}
ensureInstalled({ dev: true })
// The upgrade benchmark is a tap test, which would stop after 30 s.
const env = { TAP_TIMEOUT: '600', ...process.env }
const child = spawn(pinnedNode(), [tools[name][0], ...options], { env, stdio: 'inherit' })
// A terminal sends Ctrl-C to the child as well.
process.on('SIGINT', () => undefined)
process.on('SIGTERM', () => child.kill())
child.on('exit', code => process.exit(code ?? 1))
