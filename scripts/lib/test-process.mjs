import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { pinnedNode, ROOT, toolEnvironment } from './install.mjs'
import { readTap } from './read-tap.mjs'
import { addCosts } from './test-costs.mjs'

/** A process that has timed out gets this long to report what it was waiting for. */
const LAST_WORDS_MS = 10_000
const FILL_MS_MAX = 120_000
/** Tests make much short-lived garbage, and keep all cores busy, so the collector's helper threads only add work. */
const ENGINE_FLAGS = ['--single-threaded-gc', '--min-semi-space-size=16']

/**
 * Runs test files in one process, and reads the TAP that it prints.
 *
 * @param {string[]} files paths from the root
 * @param {{ timeoutMs: number }} options a file may set another timeout for itself (`t.setTimeout`)
 */
export function runTestProcess(files, { timeoutMs }) {
  const startedMs = performance.now()
  const child = spawn(pinnedNode(), [...ENGINE_FLAGS, 'scripts/lib/test-suite.mjs', ...files], {
    cwd: ROOT,
    env: { ...testEnvironment(), TAP: '1', TAP_TIMEOUT: String(timeoutMs / 1000) },
    stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
  })
  const costs = new Map(files.map(file => [file, addCosts([])]))
  let lateMs
  let timers = []
  const limit = ms => {
    timers.forEach(clearTimeout)
    lateMs = undefined
    // tap enforces the time-out itself, unless a test blocks the event loop.
    timers = [
      setTimeout(() => {
        lateMs = ms
        child.kill('SIGALRM')
      }, ms + LAST_WORDS_MS),
      setTimeout(() => child.kill('SIGKILL'), ms + 2 * LAST_WORDS_MS),
    ]
  }
  limit(timeoutMs)
  child.on('message', message => {
    // tap sends 0 when its own time-out has expired. The limit then stays, so that the report names it.
    if (message?.setTimeout > 0) limit(message.setTimeout)
    if (costs.has(message?.file)) costs.set(message.file, addCosts([costs.get(message.file), message.cost]))
  })
  const finish = async () => {
    const { tests, report, hasPlan } = await readTap(createInterface({ input: child.stdout }), files)
    const how = await end
    timers.forEach(clearTimeout)
    let problem
    if (lateMs !== undefined) problem = `did not end within ${lateMs / 1000} s`
    else if (how !== 0) problem = `ended with ${how}`
    else if (!hasPlan) problem = 'ended without a test plan'
    return { tests, report, problem, costs, seconds: (performance.now() - startedMs) / 1000 }
  }
  const end = new Promise((resolve, reject) => {
    child.once('error', reject)
    child.once('close', (code, signal) => resolve(code ?? signal))
  })
  return { ended: finish(), stop: signal => void child.kill(signal) }
}

/** Compiles test files and all that they import, for the processes that start later. */
export async function fillCompileCache(files) {
  const options = { cwd: ROOT, env: testEnvironment(), stdio: 'ignore', timeout: FILL_MS_MAX }
  await once(spawn(pinnedNode(), [...ENGINE_FLAGS, 'scripts/lib/fill-compile-cache.mjs', ...files], options), 'exit')
}

/** A developer's settings for proxies, Waiter and this runner would change what the programs under test do. */
function testEnvironment() {
  const isNeutral = ([name]) => !/^(?:WAITER_|OTEL_|TEST_RECORD_COSTS$|(?:https?|all)_proxy$)/i.test(name)
  return Object.fromEntries(Object.entries(toolEnvironment()).filter(isNeutral))
}
