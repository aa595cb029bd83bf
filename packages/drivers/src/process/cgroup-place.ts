import { readFileSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { attempt } from '@waiter/base'

/** A directory of the cgroup file system in which Waiter can create cgroups. */
export interface CgroupPlace {
  readonly version: 1 | 2
  readonly folder: string
}

/** The cgroups of this process, as Linux reports them. */
export interface CgroupFacts {
  /** The content of `/proc/self/cgroup`. */
  readonly membership: string
  /** The content of `/proc/self/mountinfo`. */
  readonly mounts: string
  /** Reads a file of the cgroup file system. Returns undefined if it does not exist. */
  read(path: string): string | undefined
}

/** Folders that systemd manages. Other programs may not create cgroups there. */
const SYSTEMD_UNIT = /\.(?:service|scope|slice|socket|mount)$/

/**
 * Finds the parent for the cgroups of instances. It lies in this process's own subtree or slice, so outer limits still apply.
 *
 * - Version 1: below this process's memory cgroup.
 * - Version 2, in the unit `NAME.service`: the unit `NAME-instances.service` of the same slice, if it runs.
 * - Otherwise with version 2: beside this process's cgroup, if their parent is delegated and has no processes of its own (systemd's
 *   `DelegateSubgroup=`), or below it if it is the machine's root cgroup. Elsewhere Linux forbids a cgroup to have both
 *   processes and children with a memory limit.
 *
 * Returns null if there is no such place. It does not check that the place is writable.
 */
export function findCgroupPlace(facts: CgroupFacts): CgroupPlace | null {
  const { read } = facts
  const v1 = locateCgroup(facts, 'memory')
  if (v1 !== undefined) return { version: 1, folder: v1 }
  const own = locateCgroup(facts)
  if (own === undefined) return null
  const [, unit] = /^(.*)\.service(?:\/[^/]+)?$/.exec(own) ?? []
  const apart = `${unit}-instances.service`
  if (unit !== undefined && offersMemory(facts, apart) && read(join(apart, 'cgroup.procs')) === '')
    return { version: 2, folder: apart }
  // Only the machine's root cgroup has no `cgroup.type` file.
  const isRoot = read(join(own, 'cgroup.type')) === undefined
  const folder = isRoot ? own : dirname(own)
  const isFree = isRoot || (!SYSTEMD_UNIT.test(basename(own)) && read(join(folder, 'cgroup.procs')) === '')
  return offersMemory(facts, folder) && isFree ? { version: 2, folder } : null
}

function offersMemory({ read }: CgroupFacts, folder: string): boolean {
  return read(join(folder, 'cgroup.controllers'))?.split(/\s+/).includes('memory') === true
}

/** Reads the cgroup state that this process can see. */
export function readCgroupFacts(): CgroupFacts {
  const read = (path: string): string | undefined => attempt(() => readFileSync(path, 'utf8'))
  return { membership: read('/proc/self/cgroup') ?? '', mounts: read('/proc/self/mountinfo') ?? '', read }
}

/** Returns the directory of this process's cgroup: the v1 cgroup of `controller` if given, otherwise the v2 cgroup. */
export function locateCgroup(
  { membership, mounts }: CgroupFacts,
  controller?: 'cpu' | 'cpuacct' | 'memory' | 'pids',
): string | undefined {
  for (const line of membership.split('\n')) {
    const [, id, controllers = '', path] = /^(\d+):([^:]*):(.*)$/.exec(line) ?? []
    if (controller === undefined ? id === '0' && controllers === '' : controllers.split(',').includes(controller))
      return locate(path, mounts, controller === undefined ? 'cgroup2' : 'cgroup', controller)
  }
  return undefined
}

/** Resolves a cgroup path against the mount point of its hierarchy. */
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
