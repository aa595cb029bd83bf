import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { pinnedNode, ROOT } from './install.mjs'

const DIST = join(ROOT, 'dist')
/** Says which sources `dist` was built from. */
const FINGERPRINT_FILE = join(DIST, '.fingerprint')

/** Whether this is a checkout. The package and the image have only the build. */
const HAS_SOURCES = existsSync(join(ROOT, 'packages/cli/src'))

/**
 * Returns the file that starts a program. A checkout is built first if its sources have changed. If it cannot be built, for
 * example because it is read-only, it runs its sources, which start more slowly.
 *
 * @param {'cli' | 'server'} name
 */
export function findProgram(name) {
  if (HAS_SOURCES && !ensureBuilt()) return join(ROOT, 'packages', name, 'src/main.ts')
  return join(DIST, `${name}-main.js`)
}

/** Builds `dist` unless it is up to date. Returns whether it is up to date afterwards. */
export function ensureBuilt() {
  const fingerprint = fingerprintSources()
  if (existsSync(FINGERPRINT_FILE) && readFileSync(FINGERPRINT_FILE, 'utf8') === fingerprint) return true
  try {
    mkdirSync(DIST, { recursive: true })
    accessSync(DIST, constants.W_OK)
  } catch {
    return false
  }
  const args = ['--disable-warning=ExperimentalWarning', join(ROOT, 'scripts/package/bundle.ts')]
  // Stdout belongs to the program that starts next.
  if (spawnSync(pinnedNode(), args, { stdio: ['ignore', 2, 2] }).status !== 0) return false
  rmSync(FINGERPRINT_FILE, { force: true }) // Another user may own it.
  writeFileSync(FINGERPRINT_FILE, fingerprint)
  return true
}

/** Every command of a checkout waits for this, so it avoids `join` and a hash update for each file. */
function fingerprintSources() {
  let listing = ''
  const add = path => {
    const stats = statSync(`${ROOT}/${path}`, { throwIfNoEntry: false })
    if (stats?.isDirectory()) for (const name of readdirSync(`${ROOT}/${path}`).sort()) add(`${path}/${name}`)
    else if (stats !== undefined) listing += `${path} ${stats.size} ${stats.mtimeMs}\n`
  }
  const sources = readdirSync(join(ROOT, 'packages'), { withFileTypes: true })
    .filter(entry => entry.isDirectory())
    .flatMap(({ name }) => [`packages/${name}/package.json`, `packages/${name}/src`])
  for (const path of ['package-lock.json', 'scripts/package', ...sources.sort()]) add(path)
  return createHash('sha256').update(listing).digest('hex')
}
