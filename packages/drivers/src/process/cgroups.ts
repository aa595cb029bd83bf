import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { Logger } from '@waiter/base'
import { CGROUP_PREFIX, Cgroup } from './cgroup.ts'
import { type CgroupPlace, readCgroupFacts } from './cgroup-place.ts'
import { findCpuPlace, ServiceCgroups } from './cpu/service-cgroups.ts'
import type { UserIdentity } from './accounts.ts'

const BYTES_PER_MIB = 1024 * 1024

/** Creates the cgroups for the instances of one data directory. */
export class Cgroups {
  readonly version: CgroupPlace['version']
  /** Null unless `shareCpu` has succeeded. */
  services: ServiceCgroups | null = null
  readonly #folder: string
  readonly #owner: string
  readonly #prefix: string

  /**
   * @param place see `findCgroupPlace`
   * @throws when Waiter is not permitted to create cgroups there
   */
  constructor(place: CgroupPlace, dataDir: string) {
    this.version = place.version
    this.#folder = place.folder
    const { dev, ino } = statSync(dataDir)
    this.#owner = createHash('sha256').update(`${dataDir} ${dev} ${ino}`).digest('hex').slice(0, 10)
    this.#prefix = `${CGROUP_PREFIX}${this.#owner}-`
    if (place.version === 2) this.#enableMemory()
    this.create(`trial-${process.pid}`, 1, null).remove()
  }

  /** Begins to keep cgroups for services, if Waiter may use the CPU controller. */
  shareCpu(log: Logger): this {
    const place = findCpuPlace({ version: this.version, folder: this.#folder }, readCgroupFacts())
    if (place === null) return this
    const services = new ServiceCgroups(place, `${CGROUP_PREFIX}services-${this.#owner}`)
    const trial = `trial-${process.pid}`
    try {
      services.provide(trial, null)
      this.services = services
    } catch (cause) {
      log.info({ ...place, cause: String(cause) }, 'cannot create cgroups for the CPU; instances get nice values')
    }
    services.removeUnused(trial)
    return this
  }

  /** @param service the path of the service's cgroup, if it has one */
  create(name: string, limitMb: number, owner: UserIdentity | null, service?: string): Cgroup {
    return Cgroup.create(
      join(this.version === 2 && service !== undefined ? service : this.#folder, this.#prefix + name),
      this.version,
      Math.ceil(limitMb * BYTES_PER_MIB),
      owner,
    )
  }

  /** Lists the cgroups of this data directory, including those left by an earlier Waiter. */
  list(): readonly string[] {
    const parents = [this.#folder, ...((this.version === 2 && this.services?.list()) || [])]
    return parents.flatMap(parent =>
      readdirSync(parent)
        .filter(name => name.startsWith(this.#prefix))
        .map(name => join(parent, name)),
    )
  }

  #enableMemory(): void {
    const file = join(this.#folder, 'cgroup.subtree_control')
    if (!readFileSync(file, 'latin1').split(/\s+/).includes('memory')) writeFileSync(file, '+memory')
  }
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
