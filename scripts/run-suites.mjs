// `npm run check`, `test:long` and `test:deployment`: runs npm scripts one after another, also after a failure, and ends
// with one summary of them all. The test suites get `--long` and `--allow-skips`.
import { spawn } from 'node:child_process'
import { TestSummary } from './lib/test-summary.mjs'

const OPTIONS = ['--long', '--allow-skips']

const words = process.argv.slice(2)
const options = words.filter(word => word.startsWith('-'))
const unknown = options.find(option => !OPTIONS.includes(option))
if (unknown !== undefined) {
  console.error(`Unknown option "${unknown}". The options are ${OPTIONS.join(' and ')}.`)
  process.exit(2)
}
const summary = new TestSummary({})
for (const name of words.filter(word => !options.includes(word))) {
  const args = ['run', name, '--', ...(name.startsWith('test') ? options : [])]
  await summary.includeProcess(name, spawn('npm', args, { stdio: ['ignore', 'pipe', 'inherit'] }))
}
process.exitCode = summary.finish()
