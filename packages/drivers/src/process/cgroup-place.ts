import { readFileSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'

/** A folder of the cgroup file system in which cgroups can be made. */
export interface CgroupPlace {
  readonly version: 1 | 2
  readonly folder: string
}

/** The cgroups of this process, as Linux reports them. */
export interface CgroupFacts {
  /** `/proc/self/cgroup`. */
  readonly membership: string
  /** `/proc/self/mountinfo`. */
  readonly mounts: string
  /** The text of a file of the cgroup file system; undefined when there is none. */
  read(path: string): string | undefined
}

/** Folders that systemd manages. Other programs may not create cgroups there. */
const SYSTEMD_UNIT = /\.(?:service|scope|slice|socket|mount)$/

/**
 * Where the cgroups of instances belong: in the part of the tree that this process was given, so that limits from
 * outside go on to hold.
 *
 * - Version 1: below the own memory cgroup.
 * - Version 2: beside the own cgroup, when it lies in a delegated one that no process is directly in
 *   (`DelegateSubgroup=` of systemd); below it only when it is the root of the machine. Elsewhere Linux forbids a
 *   cgroup to have both processes and children with a memory limit.
 *
 * Null when there is no such place. Whether it can be written is for the first attempt to tell.
 */
export function findCgroupPlace(facts: CgroupFacts): CgroupPlace | null {
  const { read } = facts
  const v1 = locateCgroup(facts, 'memory')
  if (v1 !== undefined) return { version: 1, folder: v1 }
  const own = locateCgroup(facts)
  if (own === undefined) return null
  // Only the root of the machine has no type.
  const isRoot = read(join(own, 'cgroup.type')) === undefined
  const folder = isRoot ? own : dirname(own)
  const hasMemory = read(join(folder, 'cgroup.controllers'))?.split(/\s+/).includes('memory') === true
  const isFree = isRoot || (!SYSTEMD_UNIT.test(basename(own)) && read(join(folder, 'cgroup.procs')) === '')
  return hasMemory && isFree ? { version: 2, folder } : null
}

/** Reads the cgroup state that this process can see. */
export function readCgroupFacts(): CgroupFacts {
  const read = (path: string): string | undefined => {
    try {
      return readFileSync(path, 'utf8')
    } catch {
      return undefined
    }
  }
  return { membership: read('/proc/self/cgroup') ?? '', mounts: read('/proc/self/mountinfo') ?? '', read }
}

/** The folder of the cgroup of this process: that of version 2, or that of a controller of version 1. */
export function locateCgroup({ membership, mounts }: CgroupFacts, controller?: 'cpu' | 'memory'): string | undefined {
  for (const line of membership.split('\n')) {
    const [, id, controllers = '', path] = /^(\d+):([^:]*):(.*)$/.exec(line) ?? []
    if (controller === undefined ? id === '0' && controllers === '' : controllers.split(',').includes(controller))
      return locate(path, mounts, controller === undefined ? 'cgroup2' : 'cgroup', controller)
  }
  return undefined
}

/** The folder of a cgroup, in whatever place its hierarchy is mounted. */
function locate(path: string | undefined, mounts: string, type: string, controller?: string): string | undefined {
  if (path === undefined || path.startsWith('/..')) return undefined // outside of what this namespace shows
  for (const line of mounts.split('\n')) {
    const [place = '', kind = ''] = line.split(' - ')
    const [, , , root = '', mountPoint = ''] = place.split(' ')
    const [found, , options = ''] = kind.split(' ')
    if (found !== type || (controller !== undefined && !options.split(',').includes(controller))) continue
    if (root === '/') return resolve(`${mountPoint}/${path}`)
    if (path === root || path.startsWith(`${root}/`)) return resolve(`${mountPoint}/${path.slice(root.length)}`)
  }
  return undefined
}
