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

/** Lists the test files of a suite. */
export function listSuite(suite) {
  const packages = readdirSync(join(ROOT, 'packages')).map(name => `packages/${name}`)
  const suiteOf = file => Object.keys(SUITES).find(name => SUITES[name].test(file))
  return [...packages.sort(), 'test'].flatMap(findTests).filter(file => suiteOf(file) === suite)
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
 * Divides test files among processes. The files of a package share a few processes. An end-to-end test, or a file that
 * affects its whole process, gets its own.
 *
 * @returns {{ name: string, files: string[] }[]}
 */
export function planProcesses(files) {
  const groups = new Map()
  for (const file of files) {
    const folder = /^packages\/[^/]+\/test(?:\/system)?(?=\/)/.exec(file)?.[0]
    const name = folder === undefined || AFFECTS_PROCESS.test(readFileSync(join(ROOT, file), 'utf8')) ? file : folder
    groups.set(name, [...(groups.get(name) ?? []), file])
  }
  return [...groups].flatMap(([name, group]) => {
    if (group.length === 1) return [{ name: group[0], files: group }]
    const filesMax = name.endsWith('/system') ? SYSTEM_FILES_PER_PROCESS_MAX : FILES_PER_PROCESS_MAX
    const count = Math.ceil(group.length / filesMax)
    return Array.from({ length: count }, (_, part) => ({
      name: count === 1 ? name : `${name}, part ${part + 1} of ${count}`,
      files: group.filter((_, index) => index % count === part),
    }))
  })
}
