// `npm test [-- --jobs=N --timeout=SECONDS --sources files or folders]`: installs what is missing, runs the tests on the pinned
// Node, prints one line a file and, of a failing file, its whole report. The last line is `N passed, N failed`.
//
// A test file is a program that prints TAP, and is run as one. The `tap` command would load its records of what reads
// which file into every Node that a test starts, Waiter's own processes included: that is for coverage (`npm run
// coverage`), and costs a third of the processor's time.
import { readdirSync, statSync } from 'node:fs'
import { cpus } from 'node:os'
import { join, relative } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { fillCompileCache } from './lib/fill-compile-cache.mjs'
import { ensureInstalled, ROOT } from './lib/install.mjs'
import { buildTestBundles, runTestFile, takeCpuSeconds } from './lib/run-test-file.mjs'

/** More than there are cores here (2): many tests wait for other processes, or for time to pass. */
const JOBS = 5
/** With the files that start because a core is idle. */
const JOBS_MAX = 7
const IDLE_CORES_MIN = 0.3
const IDLE_CHECK_MS = 100
/** Their tests start processes and wait for them, as the end-to-end tests do. */
const SLOW_PACKAGES = ['cli', 'schedulers']
/** These files start Waiter's programs from their sources, as users do. The others start bundles of them. */
const FROM_SOURCES = ['test/documents.test.ts', 'test/reload.test.ts', 'test/package.test.ts']
/** This catches a file that hangs. On two slow cores, an end-to-end test can take three minutes beside the other jobs. */
const TIMEOUT_SECS = 240

const { options, wanted } = readArguments()
ensureInstalled({ dev: true })
const bundles = buildTestBundles()
takeCpuSeconds() // the installation is not part of the first test
fillCompileCache()
const waiting = wanted.length === 0 ? listTests() : wanted.flatMap(findTests)
const running = new Set()
const interrupt = signal => {
  waiting.length = 0
  for (const { stop } of running) stop(signal)
}
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => interrupt(signal))

let passed = 0
let failed = 0
let allCpuSeconds = 0
const jobs = Array.from({ length: options.jobs ?? JOBS }, work)
if (options.jobs === undefined) jobs.push(useIdleCores())
await Promise.all(jobs)
if (passed + failed === 0) {
  console.log('no test ran')
  failed += 1
}
console.log(`${process.uptime().toFixed(0)} s, ${allCpuSeconds.toFixed(0)} s of CPU`)
console.log(`${passed} passed, ${failed} failed`)
process.exit(failed === 0 ? 0 : 1)

async function work() {
  while (waiting.length > 0) await runAndReport(waiting.shift())
}

/** The tests at the front of the list often wait. This fills that time with unit tests from its end. */
async function useIdleCores() {
  const readIdleMs = () => cpus().reduce((sum, { times }) => sum + times.idle, 0)
  const runs = []
  while (waiting.length > 0) {
    const beforeMs = readIdleMs()
    await delay(IDLE_CHECK_MS)
    const isIdle = readIdleMs() - beforeMs >= IDLE_CHECK_MS * IDLE_CORES_MIN
    if (isIdle && running.size < JOBS_MAX && waiting.length > 0) runs.push(runAndReport(waiting.pop()))
  }
  await Promise.all(runs)
}

async function runAndReport(file) {
  const usesSources = options.sources || FROM_SOURCES.includes(file)
  const run = runTestFile(file, { timeoutMs: options.timeout * 1000, bundles: usesSources ? undefined : bundles })
  running.add(run)
  const { counts, report, problem, seconds, cpuSeconds } = await run.ended
  running.delete(run)
  const isGood = problem === undefined && counts.failed === 0
  allCpuSeconds += cpuSeconds
  passed += counts.passed
  // A file that dies without a failed assertion is one failure of its own.
  failed += isGood ? 0 : Math.max(1, counts.failed)
  if (!isGood) console.log(`\n${report.join('\n')}${problem === undefined ? '' : `\n${problem}`}`)
  console.log(`${isGood ? 'passed' : 'FAILED'} ${file} (${seconds.toFixed(1)} s, ${cpuSeconds.toFixed(1)} s of CPU)`)
}

function readArguments() {
  try {
    const { values, positionals } = parseArgs({
      options: { jobs: { type: 'string' }, timeout: { type: 'string' }, sources: { type: 'boolean' } },
      allowPositionals: true,
    })
    return {
      options: { ...values, jobs: readCount(values.jobs), timeout: readCount(values.timeout, TIMEOUT_SECS) },
      wanted: positionals,
    }
  } catch (error) {
    console.error(`npm test: ${error.message}\nIt takes --jobs=N, --timeout=SECONDS, --sources, files and folders.`)
    process.exit(2)
  }
}

function readCount(text, byDefault) {
  if (text === undefined) return byDefault
  if (!/^[1-9]\d{0,4}$/.test(text)) throw new Error(`"${text}" is not a whole number from 1 to 99999`)
  return Number(text)
}

/** Those of the whole first: they take the longest, and short ones at the end leave no job waiting for another. */
function listTests() {
  const packages = [...new Set([...SLOW_PACKAGES, ...readdirSync(join(ROOT, 'packages')).sort()])]
  return ['test', ...packages.map(name => `packages/${name}/test`)].flatMap(findTests)
}

/** A file as it is, or the test files below a folder, as paths from the root. */
function findTests(path) {
  const found = statSync(join(ROOT, path), { throwIfNoEntry: false })
  if (found === undefined) {
    console.error(`npm test: there is no ${path}`)
    process.exit(2)
  }
  if (found.isFile()) return [path]
  return readdirSync(join(ROOT, path), { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile() && entry.name.endsWith('.test.ts'))
    .map(entry => relative(ROOT, join(entry.parentPath ?? entry.path, entry.name)))
    .sort()
}
