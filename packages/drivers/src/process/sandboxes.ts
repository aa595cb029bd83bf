import { existsSync, readdirSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { InstanceId, ServiceId } from '@waiter/base'

/** The part of an instance id after the service id. It is unique among all instances. */
const OWN_NAME = /^[0-9a-z]+-[0-9a-z]+$/
const PASSABLE = 0o001

/**
 * The working directories of instances.
 *
 * They have short names in one folder, because a Unix socket path is limited to 107 bytes and many programs create
 * sockets in `$HOME`. Waiter 0.1.0 kept each one in its service's folder, named by the full instance id. Instances that
 * it started stay there.
 */
export class Sandboxes {
  readonly directory: string
  readonly #instancesDir: string
  readonly #former = new Set<InstanceId>()

  constructor(directory: string, instancesDir: string) {
    this.directory = directory
    this.#instancesDir = instancesDir
  }

  find(serviceId: ServiceId, instanceId: InstanceId): string {
    const ownName = instanceId.slice(serviceId.length + 1)
    return this.#former.has(instanceId) || !OWN_NAME.test(ownName)
      ? join(this.#instancesDir, serviceId, instanceId)
      : join(this.directory, ownName)
  }

  /** Locates the directory of an instance that an earlier process started. */
  recall(serviceId: ServiceId, instanceId: InstanceId): void {
    if (existsSync(join(this.#instancesDir, serviceId, instanceId))) this.#former.add(instanceId)
  }

  forget(instanceId: InstanceId): void {
    this.#former.delete(instanceId)
  }

  /** Lists all working directories in the common folder. */
  list(): string[] {
    return listDirectories(this.directory)
  }

  /** Lists the working directories that Waiter 0.1.0 created in a service's folder. */
  listFormer(serviceId: ServiceId): string[] {
    return listDirectories(join(this.#instancesDir, serviceId))
  }

  /** Returns the instance directory that contains a path, or null if there is none. */
  readonly of = (path: string): string | null =>
    cutPath(path, this.directory, 1) ?? cutPath(path, this.#instancesDir, 2)
}

/**
 * Truncates a path to its first `names` components below `folder`.
 *
 * @example cutPath('/d/work/a/logs/b', '/d/work', 1) // '/d/work/a'
 */
export function cutPath(path: string, folder: string, names: number): string | null {
  if (!path.startsWith(`${folder}/`)) return null
  const found = path.slice(folder.length + 1).split('/', names)
  return found.length === names && !found.includes('') ? `${folder}/${found.join('/')}` : null
}

/**
 * Finds the outermost directory on this path that not all users may traverse, or returns null. An instance that runs as
 * another user still starts below such a directory, but cannot open its own files by their absolute path.
 */
export function findBarrier(directory: string): string | null {
  const parent = dirname(directory)
  const above = parent === directory ? null : findBarrier(parent)
  return above ?? ((statSync(directory).mode & PASSABLE) === 0 ? directory : null)
}

function listDirectories(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true })
    .filter(entry => entry.isDirectory())
    .map(({ name }) => join(folder, name))
}
