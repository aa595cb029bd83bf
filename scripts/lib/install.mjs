// The launchers run before anything is installed, so they are plain JavaScript without dependencies. An older Node must parse them.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const ROOT = join(dirname(fileURLToPath(import.meta.url)), '..', '..')
const OLDEST_NODE = 26

if (Number.parseInt(process.versions.node, 10) < OLDEST_NODE) {
  console.error(
    `waiter: needs Node ${OLDEST_NODE} or newer, and this is ${process.versions.node}. Install it from https://nodejs.org, and run the same command again.`,
  )
  process.exit(1)
}

/** Is everything there that Waiter needs to run? */
export function isInstalled() {
  return missingPackages({ dev: false }).length === 0
}

/**
 * Installs what the lock file names unless it is there already. Says what it does on stderr.
 *
 * @param {{ dev: boolean }} options dev: also the tools for tests and checks
 */
export function ensureInstalled({ dev }) {
  const missing = missingPackages({ dev })
  if (missing.length === 0) return
  const seconds = dev ? 'half a minute' : 'some seconds'
  console.error(`waiter: installing ${missing.length} packages into node_modules (${seconds}) …`)
  // Not `npm ci`: it refuses a lock file without the packages of other platforms, and not every registry has those.
  // `install --no-save` takes the locked versions and leaves the lock file alone.
  const args = [
    'install',
    '--no-save',
    '--loglevel=error',
    '--no-audit',
    '--no-fund',
    // Without the tools npm would remove those that are there already.
    dev || hasTools() ? '--include=dev' : '--omit=dev',
  ]
  const npmCli = process.env.npm_execpath
  const [command, ...head] = npmCli?.endsWith('.js') ? [process.execPath, npmCli] : ['npm']
  const installs = (source, output) =>
    spawnSync(command, [...head, ...args, source], { cwd: ROOT, stdio: ['ignore', output, output] }).status === 0
  // npm's cache halves the time. It may be too old to list a locked version; then the registry is asked.
  if (!installs('--prefer-offline', 'ignore') && !installs('--prefer-online', 2)) {
    console.error(
      'waiter: npm install failed (see above). Is the npm registry reachable? Then run the same command again.',
    )
    process.exit(1)
  }
  console.error('waiter: installed.')
}

/** The Node that the project pins. If npm has left it out, the one that runs us. */
export function pinnedNode() {
  const name = `node-${process.platform}-${process.arch}`
  // npm may put the dependencies of an installed package beside it.
  const pinned = createRequire(import.meta.url)
    .resolve.paths(name)
    .map(folder => join(folder, name, 'bin', 'node'))
    .find(existsSync)
  return pinned ?? process.execPath
}

/** The environment of a child that shall find the pinned Node and the project's tools first. */
export function toolEnvironment() {
  const bin = join(ROOT, 'node_modules', '.bin')
  return { ...cachingEnvironment(), PATH: `${bin}:${process.env.PATH ?? ''}` }
}

/**
 * The environment of a child that keeps what Node makes of each source file (stripped of types, compiled) for the next
 * process. Node checks it against the source; where the folder cannot be written, it does without.
 */
export function cachingEnvironment() {
  return { NODE_COMPILE_CACHE: join(ROOT, 'node_modules', '.cache', 'node-compile'), ...process.env }
}

/** Has somebody who works on the project installed its tools? */
function hasTools() {
  const present = readJson(join(ROOT, 'node_modules', '.package-lock.json'))?.packages ?? {}
  return Object.values(present).some(entry => entry.dev)
}

/** What the lock file wants and npm's record of node_modules does not have at that version. */
function missingPackages({ dev }) {
  const wanted = readJson(join(ROOT, 'package-lock.json'))?.packages ?? {}
  const present = readJson(join(ROOT, 'node_modules', '.package-lock.json'))?.packages ?? {}
  return Object.entries(wanted)
    .filter(([path, entry]) => path.includes('node_modules/') && !entry.optional && (dev || !entry.dev))
    .filter(([path, entry]) => present[path]?.version !== entry.version || !existsSync(join(ROOT, path)))
    .map(([path]) => path)
}

function readJson(path) {
  try {
    return JSON.parse(readFileSync(path, 'utf8'))
  } catch {
    return undefined
  }
}
