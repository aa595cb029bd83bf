import { readdir, readFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import type { Copy, Tenant } from '@waiter/applications'
import {
  isAlive,
  isOwnFile,
  type ListedFile,
  listFiles,
  parseJson,
  readBootId,
  type StoredInstance,
} from '@waiter/drivers/process-parts'
import { shortReleaseId } from '@waiter/releases'
import { pinnedVersionOf, type ServiceDefinition } from '@waiter/services'
import { KEPT_HOME, withoutSlash } from '@waiter/services/data'
import type { Origin } from '../aside/aside-records.ts'
import { isLeftToPinned } from '../aside/pinned-files.ts'
import type { ReleaseDirectories } from '../releases/release-directories.ts'
import { nameTenant } from '../releases/release-place.ts'

const ID_CHARS = 6

export interface FoundCopy extends Copy {
  /** The home directory or the release that has the files. */
  readonly directory: string
}

export interface CopySources {
  /** The directory of the host's scheduler. */
  readonly dataDir: string
  readonly directories: ReleaseDirectories
  tokenOf(definition: ServiceDefinition): string | undefined
}

/** Lists the files in an instance's own directory, without its output. */
export async function listHome(sandbox: string): Promise<readonly ListedFile[]> {
  return (await listFiles(sandbox)).filter(isOwnFile)
}

/**
 * Finds the files that a tenant's instances have written under a path on this host. It reads only the disk, so it also
 * finds what nobody has noticed, as after a crash or under an earlier release.
 *
 * @param isEnough ends the listing of a copy beside the code, whose size and time are then too low
 */
export async function findCopies(
  sources: CopySources,
  tenant: Tenant,
  path: string,
  chosen: readonly string[] = [],
  counts: (file: string) => boolean = () => true,
  isEnough?: (file: ListedFile) => boolean,
): Promise<readonly FoundCopy[]> {
  const instances = (await readInstances(sources, tenant)).filter(
    ({ container, definition }) => container === undefined && !pinnedVersionOf(definition.core),
  )
  const copies: FoundCopy[] = []
  const add = (
    directory: string,
    files: readonly ListedFile[],
    users: readonly StoredInstance[],
    version: string | undefined,
  ): void => {
    // A copy has the id that `waiter data recover` shows, but the name that 0.4.0 gave it still chooses it.
    const name = basename(directory).slice(-ID_CHARS)
    const { id: labelled = name, servedAtMs } = sources.directories.aside.findLabel(directory) ?? {}
    const id = chosen.includes(name) ? name : labelled
    const isInUse = users.some(isRunning)
    copies.push({ id, version, ...describeServing(servedAtMs), directory, ...measureCopy(files), isInUse })
  }
  if (path === KEPT_HOME)
    for (const instance of instances) {
      const { healthyAtMs, logDirectory } = instance.record
      if (healthyAtMs === null || !logDirectory || instance.definition.effective.keep?.includes(path)) continue
      const files = await listHome(logDirectory)
      if (files.length > 0) add(logDirectory, files, [instance], instance.definition.effective.version)
    }
  else
    for (const name of sources.directories.listOf(nameTenant(tenant.token, tenant.user))) {
      if (isLeftToPinned(sources.directories, name)) continue
      const directory = sources.directories.pathOf(name)
      const sinceMs = sources.directories.findCompletionMs(name) ?? 0
      const until = (file: ListedFile) => file.changedAtMs > sinceMs && counts(file.path) && isEnough?.(file) === true
      const files = (await listFiles(directory, withoutSlash(path), until)).filter(file => counts(file.path))
      if (files.some(file => file.changedAtMs > sinceMs))
        add(directory, files, instances, nameVersion(sources.directories.originOf(name), instances))
    }
  return copies
}

export function describeServing(servedAtMs: number | undefined): Pick<Copy, 'servedAt'> {
  return servedAtMs === undefined ? {} : { servedAt: new Date(servedAtMs).toISOString() }
}

export function measureCopy(
  files: readonly Pick<ListedFile, 'bytes' | 'changedAtMs'>[],
): Pick<Copy, 'files' | 'bytes' | 'changedAt'> {
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0)
  const changedAt = new Date(files.reduce((latest, file) => Math.max(latest, file.changedAtMs), 0)).toISOString()
  return { files: files.length, bytes, changedAt }
}

/** Once its instances are forgotten, a version has the name that `waiter deploy` gives it by default. */
function nameVersion({ service, release }: Origin, instances: readonly StoredInstance[]): string | undefined {
  const known = instances.find(({ definition }) => definition.id === service)?.definition.effective.version
  return known ?? (release === undefined ? undefined : shortReleaseId(release))
}

function isRunning({ pid, startTicks, bootId }: StoredInstance): boolean {
  return pid !== null && startTicks !== null && bootId === readBootId() && isAlive(pid, startTicks)
}

/** Lists the running processes of a tenant's releases. It reads only the state of that tenant's services. */
export async function listRunning(
  dataDir: string,
  directories: ReleaseDirectories,
  tenant: Tenant,
): Promise<readonly StoredInstance[]> {
  const names = directories.listOf(nameTenant(tenant.token, tenant.user))
  const services = names.flatMap(name => directories.findMarker(name)?.services ?? [])
  return (await readInstances({ dataDir, tokenOf: () => tenant.token }, tenant, services)).filter(isRunning)
}

/** Reads the state files of a tenant's instances. The scheduler may belong to another control process. */
export async function readInstances(
  { dataDir, tokenOf }: Omit<CopySources, 'directories'>,
  tenant: Tenant,
  services?: readonly string[],
): Promise<readonly StoredInstance[]> {
  const found: StoredInstance[] = []
  const folder = join(dataDir, 'instances')
  for (const service of services ?? (await unlessGone(readdir(folder), [])))
    for (const name of await unlessGone(readdir(join(folder, service)), [])) {
      if (!name.endsWith('.json') || name === 'service.json') continue
      const text = await unlessGone(readFile(join(folder, service, name), 'utf8'), '')
      const stored = parseJson(text) as StoredInstance | undefined
      if (stored === undefined) continue
      const { definition } = stored
      if (definition.effective['run-as-user'] !== tenant.user || tokenOf(definition) !== tenant.token) break
      found.push(stored)
    }
  return found
}

function unlessGone<T>(read: Promise<T>, otherwise: T): Promise<T> {
  return read.catch(error => (['ENOENT', 'ENOTDIR'].includes(error.code) ? otherwise : Promise.reject(error)))
}
