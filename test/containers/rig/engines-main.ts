// `npm run engines`; ../README.md describes it.
import { once } from 'node:events'
import { findObstacle, runWithEngine } from './isolated.ts'
import { parseEngine } from './layout.ts'

try {
  const [action, name, ...command] = process.argv.slice(2)
  if (action !== 'run') throw new Error('Usage: npm run engines -- run docker|podman [COMMAND...]')
  const kind = parseEngine(name)
  const obstacle = findObstacle(kind)
  if (obstacle !== undefined) throw new Error(`${kind} cannot start: ${obstacle}.`)
  const [code] = await once(runWithEngine(kind, command, 'inherit'), 'exit')
  process.exitCode = code ?? 1
} catch (error) {
  console.error((error as Error).message)
  process.exitCode = 1
}
