import { type ChildProcess, spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { findProgram } from './commands.ts'

/** This script runs a command in namespaces of its own. */
export const KEEPER = join(import.meta.dirname, 'keeper.sh')

const SUBTREE_CONTROL = '/sys/fs/cgroup/cgroup.subtree_control'
const CONTROLLERS = ['cpu', 'cpuset', 'memory', 'pids']

export function cgroupOf(keeper: ChildProcess): string {
  return `waiter-isolated-${keeper.pid}`
}

/** On the machine's own network, the addresses of a test could belong to somebody else. */
export function assertIsolated(): void {
  if (!existsSync('/run/isolated')) throw new Error('This runs only inside the namespaces that keeper.sh creates.')
}

/** Says what this machine lacks to run these programs in namespaces, if anything. */
export function findMissing(programs: readonly string[], files: readonly string[]): string | undefined {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'it needs root on Linux'
  const missing = [...programs.filter(name => !findProgram(name)), ...files.filter(file => !existsSync(file))]
  if (missing.length > 0) return `these programs are missing: ${missing.join(', ')}`
  if (spawnSync('unshare', ['--net', '--mount', '--cgroup', 'true']).status !== 0)
    return 'root may not create namespaces'
  return findMissingControllers()
}

/** With cgroup v2, kubelets and engines get only the controllers that the top cgroup passes on. */
function findMissingControllers(): string | undefined {
  if (!existsSync(SUBTREE_CONTROL)) return undefined
  const passed = readFileSync(SUBTREE_CONTROL, 'utf8').split(/\s/)
  const missing = CONTROLLERS.filter(name => !passed.includes(name)).map(name => `+${name}`)
  return missing.length === 0
    ? undefined
    : `it needs more cgroup controllers: echo ${missing.join(' ')} >${SUBTREE_CONTROL}`
}
