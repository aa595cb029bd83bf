import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from './install.mjs'

/** @typedef {{ seconds: number, cpuSeconds: number }} Cost what a test file took beside others, on two cores */

/** Has `[seconds, cpuSeconds]` for each test file. */
const COSTS_FILE = join(ROOT, 'scripts/test-costs.json')
const TICKS_PER_SECOND = 100

/** @returns {Map<string, Cost>} */
export function readCosts(path = COSTS_FILE) {
  const stored = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : {}
  return new Map(Object.entries(stored).map(([file, [seconds, cpuSeconds]]) => [file, { seconds, cpuSeconds }]))
}

/**
 * Stores the measured costs, keeps those of the other files, and drops those of deleted files.
 *
 * @param {Map<string, Cost>} measured
 */
export function recordCosts(measured, path = COSTS_FILE) {
  const round = seconds => Math.round(seconds * 10) / 10
  const lines = [...new Map([...readCosts(path), ...measured])]
    .filter(([file]) => existsSync(join(ROOT, file)))
    .map(([file, { seconds, cpuSeconds }]) => `  ${JSON.stringify(file)}: [${round(seconds)}, ${round(cpuSeconds)}]`)
  // Another test command may be reading the file.
  const draft = `${path}.${process.pid}`
  writeFileSync(draft, `{\n${lines.sort().join(',\n')}\n}\n`)
  renameSync(draft, path)
}

/** @param {Iterable<Cost>} costs @returns {Cost} */
export function addCosts(costs) {
  const sum = { seconds: 0, cpuSeconds: 0 }
  for (const { seconds, cpuSeconds } of costs) {
    sum.seconds += seconds
    sum.cpuSeconds += cpuSeconds
  }
  return sum
}

/**
 * The CPU time of the children that have ended, and of the processes that they waited for. Linux does not add that of
 * orphans, which tests of crashes leave.
 */
export function readCpuSecondsOfChildren() {
  if (process.platform !== 'linux') return 0
  const [user, system] = readFileSync('/proc/self/stat', 'latin1').split(') ').at(-1).split(' ').slice(13)
  return (Number(user) + Number(system)) / TICKS_PER_SECOND
}
