// `npm test`: installs and builds what is missing, and runs tests on the pinned Node. It prints one line for each process,
// the report of each failed test, the skipped tests, and `N passed, N failed, N skipped`.
//
// Each test file is an ordinary tap program. The `tap` command is only used for `npm run coverage`: it loads its coverage
// hooks into every Node that a test starts, which costs a third of the CPU time.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { ensureInstalled, ROOT } from './lib/install.mjs'
import { ensureBuilt } from './lib/programs.mjs'
import { findTests, hasLongTests, listSuite, planProcesses } from './lib/test-plan.mjs'
import { fillCompileCache, runTestProcess, takeCpuSeconds } from './lib/test-process.mjs'
import { TestSummary } from './lib/test-summary.mjs'

/** These suit two cores. More jobs cost more CPU time, but end-to-end tests mostly wait for other processes. */
const JOBS = 4
const END_TO_END_JOBS = 5
/** This catches a process that hangs. On two slow cores, a test can take minutes beside the other jobs. */
const TIMEOUT_SECS = 1_200
const OPTIONS = {
  e2e: { type: 'boolean' },
  long: { type: 'boolean' },
  'allow-skips': { type: 'boolean' },
  jobs: { type: 'string' },
  timeout: { type: 'string' },
}
const USAGE = 'It takes --e2e, --long, --allow-skips, --jobs=N, --timeout=SECONDS, files and folders.'

const { files, isWholeSuite, isLong, allowsSkips, jobs, timeoutSecs } = readArguments()
if (isLong) process.env.TEST_LONG = '1'
ensureInstalled({ dev: true })
takeCpuSeconds() // The installation does not count.
if (!ensureBuilt()) fail('cannot build dist/. Is the checkout writable?')
const waiting = planProcesses(files)
const running = new Set()
const summary = new TestSummary({ allowsSkips })
const interrupt = signal => {
  if (waiting.length > 0) summary.fail('the whole run', `${signal} came before all tests had begun`)
  waiting.length = 0
  for (const { stop } of running) stop(signal)
}
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => interrupt(signal))

let allCpuSeconds = takeCpuSeconds()
await Promise.all([isWholeSuite && fill(), ...Array.from({ length: jobs }, work)])
console.log(`${process.uptime().toFixed(0)} s, ${allCpuSeconds.toFixed(0)} s of CPU`)
process.exit(summary.finish())

/** This runs beside the first tests, which mostly wait. */
async function fill() {
  const cpuSeconds = await fillCompileCache(files)
  allCpuSeconds += cpuSeconds
}

async function work() {
  while (waiting.length > 0) await runAndReport(waiting.shift())
}

async function runAndReport({ name, files }) {
  const run = runTestProcess(files, { timeoutMs: timeoutSecs * 1000 })
  running.add(run)
  const { tests, report, problem, seconds, cpuSeconds } = await run.ended
  running.delete(run)
  allCpuSeconds += cpuSeconds
  const failedBefore = summary.failed
  const hasFailedTest = tests.some(({ outcome }) => outcome === 'failed')
  if (hasFailedTest || problem !== undefined) console.log(`\n${report.join('\n')}\n${name}: ${problem ?? 'failed'}`)
  for (const test of tests) summary.add(test)
  // A process that dies outside of its tests counts as one failure.
  if (problem !== undefined && !hasFailedTest) summary.fail(name, problem)
  const outcome = summary.failed === failedBefore ? 'passed' : 'failed'
  console.log(`${outcome} ${name} (${seconds.toFixed(1)} s, ${cpuSeconds.toFixed(1)} s of CPU)`)
}

function readArguments() {
  try {
    const { values, positionals } = parseArgs({ options: OPTIONS, allowPositionals: true })
    for (const path of positionals) if (!existsSync(join(ROOT, path))) throw new Error(`there is no ${path}`)
    const isWholeSuite = positionals.length === 0
    const files = isWholeSuite
      ? listSuite(values.e2e ? 'e2e' : 'default')
      : [...new Set(positionals.flatMap(findTests))]
    return {
      files: values.long ? files.filter(hasLongTests) : files,
      isWholeSuite,
      isLong: values.long,
      allowsSkips: values['allow-skips'],
      jobs: readCount(values.jobs, values.e2e ? END_TO_END_JOBS : JOBS),
      timeoutSecs: readCount(values.timeout, TIMEOUT_SECS),
    }
  } catch (error) {
    fail(`${error.message}\n${USAGE}`)
  }
}

function readCount(text, byDefault) {
  if (text === undefined) return byDefault
  if (!/^[1-9]\d{0,4}$/.test(text)) throw new Error(`"${text}" is not a whole number from 1 to 99999`)
  return Number(text)
}

function fail(message) {
  console.error(`npm test: ${message}`)
  process.exit(2)
}
