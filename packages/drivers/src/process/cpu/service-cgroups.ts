import { chownSync, existsSync, mkdirSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ServiceId } from '@waiter/base'
import type { UserIdentity } from '../accounts.ts'
import { type CgroupFacts, type CgroupPlace, locateCgroup } from '../cgroup-place.ts'

/** All services together weigh half as much as Waiter, which has the default weight. */
const WEIGHTS = { 1: ['cpu.shares', '512'], 2: ['cpu.weight', '50'] } as const

/**
 * Finds the parent for the cgroups that share the CPU, or returns null if Waiter has no CPU controller.
 *
 * @param place the parent for the cgroups that limit memory
 */
export function findCpuPlace(place: CgroupPlace, facts: CgroupFacts): CgroupPlace | null {
  if (place.version === 1) {
    const folder = locateCgroup(facts, 'cpu')
    // If both controllers have one hierarchy, an instance would leave its memory limit behind.
    return folder === undefined || folder === place.folder ? null : { version: 1, folder }
  }
  // Waiter may enable the controller in a cgroup that was delegated to it, but not for the whole machine.
  const isRoot = facts.read(join(place.folder, 'cgroup.type')) === undefined
  const offered = facts.read(join(place.folder, isRoot ? 'cgroup.subtree_control' : 'cgroup.controllers'))
  return offered?.split(/\s+/).includes('cpu') ? place : null
}

/**
 * Keeps a cgroup for each service, below one for all services. So Linux shares the CPU first between Waiter and the
 * services, and then equally among the services. With version 2, the cgroups of instances lie in that of their service.
 */
export class ServiceCgroups {
  readonly #place: CgroupPlace
  readonly #folder: string

  /** @param name must not begin like the names of instances' cgroups, or an earlier release would kill what is in it */
  constructor(place: CgroupPlace, name: string) {
    this.#place = place
    this.#folder = join(place.folder, name)
  }

  /**
   * Creates the cgroup of a service unless it exists, and returns its path.
   *
   * @param owner the user whose processes may enter it, if that is not Waiter's own user
   */
  provide(id: ServiceId, owner: UserIdentity | null): string {
    const { version, folder: parent } = this.#place
    const folder = join(this.#folder, id)
    if (!existsSync(folder)) {
      if (version === 2) enable(parent, '+cpu')
      mkdirSync(this.#folder, { recursive: true })
      writeFileSync(join(this.#folder, WEIGHTS[version][0]), WEIGHTS[version][1])
      if (version === 2) enable(this.#folder, '+cpu +memory')
      mkdirSync(folder)
    }
    if (version === 2) enable(folder, '+memory')
    else if (owner !== null) chownSync(join(folder, 'tasks'), owner.uid, owner.gid)
    return folder
  }

  /** Lists the cgroups of all services, including those left by an earlier Waiter. */
  list(): readonly string[] {
    if (!existsSync(this.#folder)) return []
    const entries = readdirSync(this.#folder, { withFileTypes: true })
    return entries.filter(entry => entry.isDirectory()).map(({ name }) => join(this.#folder, name))
  }

  /** Removes the cgroup of one service, or of all. Linux refuses that for a cgroup that is in use. */
  removeUnused(id?: ServiceId): void {
    for (const folder of [...(id === undefined ? this.list() : [join(this.#folder, id)]), this.#folder]) {
      try {
        rmdirSync(folder)
      } catch {
        // The cgroup is in use, or gone.
      }
    }
  }
}

function enable(folder: string, controllers: string): void {
  writeFileSync(join(folder, 'cgroup.subtree_control'), controllers)
}
