// `npm run bench -- containers`; README.md describes it.
import { once } from 'node:events'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { findObstacle, runWithEngine } from '../../test/containers/rig/isolated.ts'
import { ENGINES, parseEngine } from '../../test/containers/rig/layout.ts'

const { values } = parseArgs({ options: { engine: { type: 'string' }, runs: { type: 'string', default: '30' } } })
if (!/^[1-9]\d{0,2}$/.test(values.runs)) throw new Error('--runs needs a whole number from 1 to 999.')

for (const kind of values.engine === undefined ? ENGINES : [parseEngine(values.engine)]) {
  const obstacle = findObstacle(kind)
  if (obstacle !== undefined) throw new Error(`${kind} cannot start: ${obstacle}.`)
  const command = [process.execPath, join(import.meta.dirname, 'measure.ts'), values.runs]
  const [code] = await once(runWithEngine(kind, command, 'inherit'), 'exit')
  if (code !== 0) process.exitCode = 1
}
