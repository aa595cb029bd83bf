import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, rmdirSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'

/** A cgroup stays busy for a moment after its processes were killed. */
const RETRY_MS = 50
const TRIES_MAX = 20

/**
 * Removes the empty cgroups of one data directory. They are left if Waiter was killed, or if an earlier release has
 * stopped the instances. Waiter would remove them at its next start, which a test's directory does not get.
 */
export async function removeCgroups(dataDirectory: string): Promise<void> {
  const scheduler = join(dataDirectory, 'scheduler')
  const stat = statSync(scheduler, { throwIfNoEntry: false })
  if (stat === undefined) return
  // The process scheduler names its cgroups in this way.
  const owner = createHash('sha256').update(`${scheduler} ${stat.dev} ${stat.ino}`).digest('hex').slice(0, 10)
  const isOwn = (name: string): boolean => name.startsWith(`waiter-${owner}-`) || name === `waiter-services-${owner}`
  let left = listParents().flatMap(parent =>
    listFolders(parent)
      .filter(isOwn)
      .map(name => join(parent, name)),
  )
  for (let tries = 0; tries < TRIES_MAX && left.length > 0; tries++) {
    if (tries > 0) await pause(RETRY_MS)
    left = left.filter(folder => !remove(folder))
  }
}

/** Lists the places in which a child of this process creates cgroups, with version 1 and with version 2. */
function listParents(): string[] {
  const lines = readFileSync('/proc/self/cgroup', 'utf8').matchAll(/^\d+:([^:]*):(.*)$/gm)
  return [...lines].flatMap(([, controllers = '', path = '']) => {
    const own = join('/sys/fs/cgroup', controllers, path)
    return controllers === '' ? [own, dirname(own)] : [own]
  })
}

function listFolders(parent: string): string[] {
  try {
    return readdirSync(parent, { withFileTypes: true }).flatMap(entry => (entry.isDirectory() ? [entry.name] : []))
  } catch {
    return []
  }
}

/** @returns false if the cgroup is still in use */
function remove(folder: string): boolean {
  for (const name of listFolders(folder)) remove(join(folder, name))
  try {
    rmdirSync(folder)
    return true
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'EBUSY'
  }
}
