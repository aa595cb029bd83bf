// Runs on the machine's own Node (20 or newer): plain JavaScript, no dependencies.
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join, relative } from 'node:path'
import { ROOT } from './install.mjs'

/** The folder of a test decides its suite. The first pattern that matches applies. */
const SUITES = {
  cluster: /^test\/cluster\//,
  containers: /^test\/containers\//,
  e2e: /^test\/|^packages\/[^/]+\/test\/system\//,
  default: /^packages\//,
}
const FILES_PER_PROCESS_MAX = 20
/** System tests mostly wait for real processes, so smaller groups finish sooner. */
const SYSTEM_FILES_PER_PROCESS_MAX = 5
/** Set-up outside of a test, mocked timers and changed variables would affect the other files of a process. */
const AFFECTS_PROCESS = /^(?:const .* = )?(?:await |t\.(?!test\(|teardown\())|\bmock\.timers\b|\bprocess\.env\.\w+ = /m
/** A file with a time-out of its own, or with a simulation in a worker. At the end of a run it would leave a core idle. */
const TAKES_LONG = /\bt\.setTimeout\(|\bopenInWorker\(/

/** Lists the test files of a suite. */
export function listSuite(suite) {
  const packages = readdirSync(join(ROOT, 'packages')).map(name => `packages/${name}`)
  const suiteOf = file => Object.keys(SUITES).find(name => SUITES[name].test(file))
  return [...packages.sort(), 'test'].flatMap(findTests).filter(file => suiteOf(file) === suite)
}

/** Whether the file has tests that are too long for CI. `--long` runs only such files. */
export function hasLongTests(file) {
  return /^import .*\/long-tests\.ts'$/m.test(readSource(file))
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
 * Divides test files among processes, and puts first those that probably take longest. The files of a package share a
 * few processes. A file gets its own if it is in `test/`, takes long, or affects its whole process.
 *
 * @returns {{ name: string, files: string[] }[]}
 */
export function planProcesses(files) {
  const sources = new Map(files.map(file => [file, readSource(file)]))
  const groups = new Map()
  for (const [file, source] of sources) {
    const folder = /^packages\/[^/]+\/test(?:\/system)?(?=\/)/.exec(file)?.[0]
    const name = folder === undefined || TAKES_LONG.test(source) || AFFECTS_PROCESS.test(source) ? file : folder
    groups.set(name, [...(groups.get(name) ?? []), file])
  }
  const takesLong = ({ files }) => Number(TAKES_LONG.test(sources.get(files[0])))
  const sizeOf = ({ files }) => files.reduce((sum, file) => sum + sources.get(file).length, 0)
  return [...groups].flatMap(divideGroup).sort((a, b) => takesLong(b) - takesLong(a) || sizeOf(b) - sizeOf(a))
}

function divideGroup([name, files]) {
  if (files.length === 1) return [{ name: files[0], files }]
  const filesMax = name.endsWith('/system') ? SYSTEM_FILES_PER_PROCESS_MAX : FILES_PER_PROCESS_MAX
  const count = Math.ceil(files.length / filesMax)
  return Array.from({ length: count }, (_, part) => ({
    name: count === 1 ? name : `${name}, part ${part + 1} of ${count}`,
    files: files.filter((_, index) => index % count === part),
  }))
}

function readSource(file) {
  return readFileSync(join(ROOT, file), 'utf8')
}
