import { createHash } from 'node:crypto'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { type Logger, MIB } from '@waiter/base'
import type { UserIdentity } from './accounts.ts'
import { CGROUP_PREFIX, Cgroup } from './cgroup.ts'
import { type CgroupPlace, readCgroupFacts } from './cgroup-place.ts'
import { findCpuPlace, findFolder, listFolders, ServiceCgroups } from './cpu/service-cgroups.ts'

/** Creates the cgroups for the instances of one data directory. */
export class Cgroups {
  readonly version: CgroupPlace['version']
  /** Null unless `share` has succeeded. */
  services: ServiceCgroups | null = null
  readonly #folder: string
  readonly #prefix: string

  /**
   * @param place see `findCgroupPlace`
   * @throws when Waiter is not permitted to create cgroups there
   */
  constructor(place: CgroupPlace, dataDir: string) {
    this.version = place.version
    this.#folder = place.folder
    this.#prefix = `${CGROUP_PREFIX}${nameOwner(dataDir)}-`
    this.create(`trial-${process.pid}`, 1, null).remove()
  }

  /**
   * Begins to keep cgroups for users and their services, if Waiter may use the CPU controller.
   *
   * @param schedulerDir the real path of the scheduler's directory, by which its instances and the host's tasks meet
   * @param pidsMax the limit on the processes and threads of one user
   */
  share(schedulerDir: string, pidsMax: number | null, log: Logger): this {
    const facts = readCgroupFacts()
    const own = { version: this.version, folder: this.#folder }
    const place = findCpuPlace(own, facts)
    if (place === null) return this
    const folder = findFolder('pids', own, facts)
    const pids = pidsMax === null || folder === undefined ? undefined : { folder, max: pidsMax }
    const services = new ServiceCgroups(place, `${CGROUP_PREFIX}services-${nameOwner(schedulerDir)}`, {
      pids,
      usage: findFolder('cpuacct', own, facts),
    })
    const name = `trial-${process.pid}`
    try {
      services.provide({ name, user: '', identity: null })
      this.services = services
    } catch (cause) {
      log.info({ ...place, cause: String(cause) }, 'cannot create cgroups for the CPU; instances get nice values')
    }
    services.removeUnused(name)
    return this
  }

  /** @param service the path of the service's cgroup, if it has one */
  create(name: string, limitMb: number, owner: UserIdentity | null, service?: string): Cgroup {
    if (this.version === 2) this.#enableMemory()
    const parent = this.version === 2 && service !== undefined ? service : this.#folder
    return Cgroup.create(join(parent, this.#prefix + name), this.version, Math.ceil(limitMb * MIB), owner)
  }

  /** Lists the cgroups of this data directory, including those left by an earlier Waiter. */
  list(): readonly string[] {
    const parents = [this.#folder, ...((this.version === 2 && this.services?.list()) || [])]
    return parents.flatMap(listFolders).filter(path => basename(path).startsWith(this.#prefix))
  }

  /** The place loses its controllers whenever systemd restarts its unit. */
  #enableMemory(): void {
    const file = join(this.#folder, 'cgroup.subtree_control')
    if (!readFileSync(file, 'latin1').split(/\s+/).includes('memory')) writeFileSync(file, '+memory')
  }
}

function nameOwner(directory: string): string {
  const { dev, ino } = statSync(directory)
  return createHash('sha256').update(`${directory} ${dev} ${ino}`).digest('hex').slice(0, 10)
}

/** Returns null if there is no place for cgroups, or Waiter is not permitted to create them there. */
export function openCgroups(place: CgroupPlace | null, dataDir: string, log: Logger): Cgroups | null {
  if (place === null) return null
  try {
    return new Cgroups(place, dataDir)
  } catch (cause) {
    log.info({ ...place, cause: String(cause) }, 'cannot create cgroups; instances run without them')
    return null
  }
}

interface CgroupSettings {
  readonly cgroupPlace: CgroupPlace | null
  readonly userPidsMax: number | null
  readonly log: Logger
}

/** Opens the cgroups of a directory, and those in which users share the host (`Cgroups.share`). */
export function openSharedCgroups(
  settings: CgroupSettings,
  dataDir: string,
  schedulerDir: string = dataDir,
): Cgroups | null {
  const { cgroupPlace, userPidsMax, log } = settings
  const cgroups = openCgroups(cgroupPlace, dataDir, log)?.share(schedulerDir, userPidsMax, log) ?? null
  if (userPidsMax !== null && !cgroups?.services?.limitsProcesses)
    log.warn({}, 'user-pids-max has no effect, because it needs cgroups with the controllers cpu and pids')
  return cgroups
}

/** The delay between attempts to remove a cgroup, which may stay busy for a moment after its last process is gone. */
const REMOVAL_RETRY_MS = 50
const REMOVAL_TRIES_MAX = 20

/**
 * Removes the cgroup of an ended instance. If that fails, Waiter removes it at its next start.
 *
 * @returns undefined if it was removed immediately, else a promise that resolves after the last retry
 */
export function removeWhenEmpty(cgroup: Cgroup, log: Logger): Promise<void> | undefined {
  return cgroup.remove() ? undefined : retryRemoval(cgroup, log)
}

async function retryRemoval(cgroup: Cgroup, log: Logger): Promise<void> {
  for (let tries = 1; tries < REMOVAL_TRIES_MAX; tries++) {
    // Use a real timer instead of the scheduler's clock, because this waits for the kernel.
    await pause(REMOVAL_RETRY_MS)
    if (cgroup.remove()) return
  }
  log.warn({ path: cgroup.path }, 'cannot remove a cgroup; retrying at the next start of Waiter')
}
