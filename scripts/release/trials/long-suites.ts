/** The checks of a release that are too long for CI. They run in the checkout, which must equal the commit. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { SIMULATED_JOBS } from '../../../benchmarks/headline/jobs.ts'
import { ROOT } from '../../package/workspaces.ts'

/** The live figures are left out, because they need an idle machine. */
export function compareHeadlineFigures(): Promise<void> {
  return runScript('bench', '--', 'headline', ...new Set(SIMULATED_JOBS.map(({ benchmark }) => benchmark)))
}

export function runLongSuites(): Promise<void> {
  return runScript('test:deployment')
}

async function runScript(...args: readonly string[]): Promise<void> {
  const child = spawn('npm', ['run', ...args], { cwd: ROOT, stdio: ['ignore', 'inherit', 'inherit'] })
  const [code] = await once(child, 'exit')
  if (code !== 0) throw new Error(`\`npm run ${args.join(' ')}\` has failed.`)
}
