// init-main.ts ENGINE COMMAND...
// Runs inside the namespaces. It starts the engine and the registries, and ends with the command or when its stdin closes.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdirSync } from 'node:fs'
import { assertIsolated } from '../../support/namespaces/keeper.ts'
import { describeLogs } from './daemons.ts'
import { TestEngine } from './engine.ts'
import { createNetwork } from './hosts.ts'
import { pushTestImages } from './images.ts'
import { LOGS, OPEN_REGISTRY, PRIVATE_REGISTRY, parseEngine, STATE } from './layout.ts'
import { startRegistry } from './registries.ts'

/** The command reads the caller's stdin from this descriptor. */
const CALLERS_STDIN = 3

assertIsolated()
process.stdin.once('end', () => process.exit(1)).resume()
const [kind, program = 'bash', ...args] = process.argv.slice(2)
const engine = new TestEngine(parseEngine(kind), 'a')
const TMPDIR = `${STATE}/tmp`
for (const folder of [LOGS, TMPDIR]) mkdirSync(folder)
chmodSync(TMPDIR, 0o1777)
Object.assign(process.env, { TMPDIR, TEST_ENGINE: engine.kind, TEST_ENGINE_SOCKET: engine.socket })

try {
  await createNetwork()
  const registries = Promise.all([OPEN_REGISTRY, PRIVATE_REGISTRY].map(startRegistry))
  await Promise.all([engine.start(), registries.then(pushTestImages)])
} catch (error) {
  console.error(describeLogs(), '\nThe test engine did not start.', error)
  process.exit(1)
}
const [code] = await once(spawn(program, args, { stdio: [CALLERS_STDIN, 'inherit', 'inherit'] }), 'exit')
process.exit(code ?? 1)
