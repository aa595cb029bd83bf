import { hash } from 'node:crypto'
import { chownSync, existsSync, mkdirSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { attempt } from '@waiter/base'
import type { UserIdentity } from '../accounts.ts'
import { type CgroupFacts, type CgroupPlace, locateCgroup } from '../cgroup-place.ts'
import { readKernelFile } from '../kernel-file.ts'

/** The file with a cgroup's weight, and its default value. */
const WEIGHTS = { 1: ['cpu.shares', 1024], 2: ['cpu.weight', 100] } as const
/** All services together weigh half as much as Waiter, which has the default weight. */
const ALL_WEIGHT = 0.5
/** The weight of a heavy user before Linux 5.15. Later kernels have `cpu.idle`, which also lets others interrupt at once. */
const HEAVY_WEIGHT = 0.03
/** The file with the CPU time of a cgroup, the place of the number in it, and its units in a millisecond. */
const USAGE = { 1: ['cpuacct.usage', /^(\d+)$/m, 1e6], 2: ['cpu.stat', /^usage_usec (\d+)$/m, 1e3] } as const
/** Another process may remove an empty parent while a cgroup is being created. */
const TRIES_MAX = 3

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
  return offers(place.folder, 'cpu', facts) ? place : null
}

/** Finds the parent for the cgroups that limit processes, or count CPU time, by the rules of `findCpuPlace`. */
export function findFolder(controller: 'pids' | 'cpuacct', place: CgroupPlace, facts: CgroupFacts): string | undefined {
  if (place.version === 2)
    return controller === 'cpuacct' || offers(place.folder, controller, facts) ? place.folder : undefined
  const folder = locateCgroup(facts, controller)
  return folder === place.folder ? undefined : folder
}

/** Waiter may enable a controller in a cgroup that was delegated to it, but not for the whole machine. */
function offers(folder: string, controller: string, facts: CgroupFacts): boolean {
  const isRoot = facts.read(join(folder, 'cgroup.type')) === undefined
  const offered = facts.read(join(folder, isRoot ? 'cgroup.subtree_control' : 'cgroup.controllers'))
  return offered?.split(/\s+/).includes(controller) === true
}

/** The parents of the cgroups for further purposes. With version 1 each may lie in a hierarchy of its own. */
export interface FurtherFolders {
  /** These cgroups limit the processes and threads of one user to `max`. */
  readonly pids?: { readonly folder: string; readonly max: number } | undefined
  /** These cgroups count CPU time. */
  readonly usage?: string | undefined
}

/** A service or a task that needs a cgroup. */
export interface Sharer {
  readonly name: string
  /** The `run-as-user`. */
  readonly user: string
  /** The account whose processes may enter the cgroup, if that is not Waiter's own. */
  readonly identity: UserIdentity | null
  /** The weight of the group among the services and tasks of its user. Default: 1. */
  readonly weight?: number
}

/**
 * Keeps a cgroup for each service and each task, below one for its user, below one for all. So Linux shares the CPU
 * first between Waiter and the rest, then equally among the users, and then among the services and tasks of each. The
 * cgroup of a user also limits processes. With version 2, the cgroup of an instance lies in that of its service.
 */
export class ServiceCgroups {
  readonly #version: CgroupPlace['version']
  /** The cgroup for all in each hierarchy, beginning with that of the CPU. */
  readonly #roots: readonly [string, ...string[]]
  readonly #pids: { readonly root: string; readonly max: number } | undefined
  readonly #usageRoot: string | undefined

  /** @param name must not begin like the names of instances' cgroups, or an earlier release would kill what is in it */
  constructor(place: CgroupPlace, name: string, { pids, usage }: FurtherFolders = {}) {
    this.#version = place.version
    this.#pids = pids && { root: join(pids.folder, name), max: pids.max }
    this.#usageRoot = usage && join(usage, name)
    const cpu = join(place.folder, name)
    this.#roots = [cpu, ...new Set([this.#pids?.root ?? cpu, this.#usageRoot ?? cpu].filter(root => root !== cpu))]
  }

  /** Creates a cgroup unless it exists. Returns its path in each hierarchy, beginning with that of the CPU. */
  provide(sharer: Sharer): readonly string[] {
    for (let tries = 1; ; tries++) {
      try {
        return this.#roots.map(root => this.#provideIn(root, sharer))
      } catch (error) {
        if (tries === TRIES_MAX) throw error
      }
    }
  }

  get limitsProcesses(): boolean {
    return this.#pids !== undefined
  }

  /** Returns the CPU time of each user so far, by the name of their cgroup. */
  readUsedMs(): ReadonlyMap<string, number> {
    const [file, pattern, unitsPerMs] = USAGE[this.#version]
    const users = this.#usageRoot === undefined ? [] : listFolders(this.#usageRoot)
    const readMs = (user: string): number =>
      Number(pattern.exec(readKernelFile(join(user, file)))?.[1] ?? 0) / unitsPerMs
    return new Map(users.map(user => [basename(user), readMs(user)]))
  }

  /** Makes these users give way to the others, and no further ones. The names are those of `readUsedMs`. */
  putLast(heavy: ReadonlySet<string>): void {
    const [weightFile, standard] = WEIGHTS[this.#version]
    for (const user of listFolders(this.#roots[0])) {
      const isHeavy = heavy.has(basename(user))
      const [file, value] = existsSync(join(user, 'cpu.idle'))
        ? ['cpu.idle', Number(isHeavy)]
        : [weightFile, Math.round(standard * (isHeavy ? HEAVY_WEIGHT : 1))]
      try {
        if (Number(readKernelFile(join(user, file))) !== value) writeFileSync(join(user, file), String(value))
      } catch {
        // The cgroup is gone.
      }
    }
  }

  /** Lists the cgroups of all services and tasks, including those left by an earlier Waiter. */
  list(): readonly string[] {
    return this.#roots.flatMap(listFolders).flatMap(listFolders)
  }

  /** Removes the cgroup of one service or task, or of all, and the parents that become empty. */
  removeUnused(name?: string): void {
    const users = this.#roots.flatMap(listFolders)
    const services = name === undefined ? this.list() : users.map(user => join(user, name))
    removeFolders([...services, ...users, ...this.#roots])
  }

  #provideIn(root: string, { name, user, identity, weight = 1 }: Sharer): string {
    const ofUser = join(root, `user-${hash('sha256', user).slice(0, 12)}`)
    const folder = join(ofUser, name)
    const pidsMax = root === this.#pids?.root ? this.#pids.max : undefined
    mkdirSync(folder, { recursive: true })
    if (this.#version === 2) {
      const pids = pidsMax === undefined ? '' : ' +pids'
      // After systemd has restarted the unit, its cgroup is a new one without controllers.
      enable(dirname(root), `+cpu +memory${pids}`)
      enable(root, `+cpu +memory${pids}`)
      enable(ofUser, '+cpu +memory')
      enable(folder, '+memory')
    } else if (identity !== null) chownSync(join(folder, 'tasks'), identity.uid, identity.gid)
    if (pidsMax !== undefined) writeFileSync(join(ofUser, 'pids.max'), String(pidsMax))
    if (root !== this.#roots[0]) return folder
    const [file, standard] = WEIGHTS[this.#version]
    // Linux divides a cgroup's weight among the cores. With version 1, Waiter has a whole weight for each of its threads.
    const cores = this.#version === 1 ? availableParallelism() : 1
    writeFileSync(join(root, file), String(standard * ALL_WEIGHT * cores))
    if (weight !== 1) writeFileSync(join(folder, file), String(Math.round(standard * weight)))
    return folder
  }
}

/** Removes what `provide` has returned, and the parents that become empty. */
export function removeProvided(folders: readonly string[]): void {
  removeFolders(folders.flatMap(folder => [folder, dirname(folder), dirname(dirname(folder))]))
}

function removeFolders(folders: readonly string[]): void {
  // A cgroup may be in use, or gone.
  for (const folder of folders) attempt(() => rmdirSync(folder))
}

export function listFolders(parent: string): readonly string[] {
  const entries = attempt(() => readdirSync(parent, { withFileTypes: true })) ?? [] // The cgroup may be gone.
  return entries.filter(entry => entry.isDirectory()).map(({ name }) => join(parent, name))
}

function enable(folder: string, controllers: string): void {
  writeFileSync(join(folder, 'cgroup.subtree_control'), controllers)
}
