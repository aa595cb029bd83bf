import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join, relative } from 'node:path'
import { ROOT } from './install.mjs'
import { addCosts } from './test-costs.mjs'

/** The folder of a test decides its suite. The first pattern that matches applies. */
const SUITES = {
  cluster: /^test\/cluster\//,
  containers: /^test\/containers\//,
  e2e: /^test\/|^packages\/[^/]+\/test\/system\//,
  default: /^packages\//,
}
/** Each further process loads and optimizes the same code again, but a very long one would end the run alone. */
const SHARED_SECONDS_MAX = 100
/** A file that has not been measured counts as this. */
const UNKNOWN_COST = { seconds: 10, cpuSeconds: 4 }
/** The costs were measured on two cores. A larger machine runs as many processes, unless `--jobs` asks for more. */
const CORES = 2
/** A process that mostly waits has busy moments, and a busy one waits at times. So three to five run at once. */
const SHARE_MIN = 0.4
const SHARE_MAX = 0.65
/** Calls of the root test, set-up before an import, mocked timers and changed variables would affect other files. */
const AFFECTS_PROCESS =
  /^(?:const .* = )?(?:await (?:t\.|import\()|t\.(?!test\(|teardown\())|\bmock\.timers\b|\bprocess\.env\.\w+ = /m

/** Lists the test files of a suite. */
export function listSuite(suite) {
  const packages = readdirSync(join(ROOT, 'packages')).map(name => `packages/${name}`)
  const suiteOf = file => Object.keys(SUITES).find(name => SUITES[name].test(file))
  return [...packages.sort(), 'test'].flatMap(findTests).filter(file => suiteOf(file) === suite)
}

/** Whether the file has tests that are too long for CI. `--long` runs only such files. */
export function hasLongTests(file) {
  return isLongFile(file) || /^import .*\/long-tests\.ts'$/m.test(readSource(file))
}

/** Whether a comment calls the whole file too long for CI. The test commands then skip it without loading it. */
export function isLongFile(file) {
  return /^\/\/ Too long for CI\b/m.test(readSource(file))
}

/** Returns the file itself, or the test files below a folder, as paths from the root. */
export function findTests(path) {
  if (statSync(join(ROOT, path)).isFile()) return [path]
  return readdirSync(join(ROOT, path), { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile() && entry.name.endsWith('.test.ts'))
    .map(entry => relative(ROOT, join(entry.parentPath ?? entry.path, entry.name)))
    .sort()
}

/**
 * Divides test files among processes, and puts the longest first, so that short ones fill the end of the run. The files of
 * a package share processes. A file gets its own if it is in `test/` and shares no Waiter, or affects its whole process.
 * A file with the comment `// Runs alone` takes all cores. It comes last, because the run has to wait for all others then.
 *
 * @param {string[]} files
 * @param {Map<string, import('./test-costs.mjs').Cost>} costs
 * @returns {{ name: string, files: string[], seconds: number, share: number }[]} `share` is the part of a core that it uses
 */
export function planProcesses(files, costs) {
  const costOf = files => addCosts(files.map(file => costs.get(file) ?? UNKNOWN_COST))
  const groups = new Map()
  for (const file of files) {
    const name = nameGroup(file)
    groups.set(name, [...(groups.get(name) ?? []), file])
  }
  return [...groups]
    .flatMap(([name, files]) => divideGroup(name, files, costOf))
    .map(part => {
      const { seconds, cpuSeconds } = costOf(part.files)
      const share = Math.min(SHARE_MAX, Math.max(SHARE_MIN, cpuSeconds / seconds || 0))
      return { ...part, seconds, share: part.files.some(runsAlone) ? CORES : share }
    })
    .sort((a, b) => Number(a.share === CORES) - Number(b.share === CORES) || b.seconds - a.seconds)
}

/** Whether processes with these shares of a core may run at once. */
export function fitsCores(shares) {
  // The tolerance covers rounding, and the gap that is too small for any process.
  return shares.reduce((sum, share) => sum + share, 0) <= CORES + SHARE_MIN / 2
}

function runsAlone(file) {
  return file.endsWith('.test.ts') && /^\/\/ Runs alone\b/m.test(readSource(file))
}

/** Files that make the same call of `shareWaiter` get one Waiter only if they run in one process. */
function nameGroup(file) {
  const source = file.endsWith('.test.ts') ? readSource(file) : ''
  const call = /^const \w+ = await (shareWaiter\(.*\))$/m.exec(source)?.[1]
  const folder = /^packages\/[^/]+\/test(?:\/system)?(?=\/)/.exec(file)?.[0]
  return call ?? (folder === undefined || AFFECTS_PROCESS.test(source) ? file : folder)
}

/** Neighbours stay together, because they use the same code. */
function divideGroup(name, files, costOf) {
  const parts = []
  for (const file of files) {
    if (parts.length === 0 || costOf([...parts.at(-1), file]).seconds > SHARED_SECONDS_MAX) parts.push([])
    parts.at(-1).push(file)
  }
  return parts.map((files, index) => {
    if (files.length === 1) return { name: files[0], files }
    return { name: parts.length === 1 ? name : `${name}, part ${index + 1} of ${parts.length}`, files }
  })
}

function readSource(file) {
  return readFileSync(join(ROOT, file), 'utf8')
}
