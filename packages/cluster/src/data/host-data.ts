import { basename, join } from 'node:path'
import { nameFormer } from '@waiter/applications'
import { type CancelTimer, type Clock, type Logger, WaiterError } from '@waiter/base'
import { dataUnavailable, schedulerError } from '@waiter/schedulers'
import {
  DATA_PROBLEMS,
  type DataClaim,
  type DataRecord,
  dataClaimOf,
  findDataProblem,
  type ServiceDefinition,
} from '@waiter/services'
import { CONTAINER_DATA_PATH, expandDataVariable } from '@waiter/services/data'
import {
  type Account,
  createDirectory,
  deleteDirectory,
  findDirectoryOwner,
  giveDirectory,
  openFolder,
} from './data-folder.ts'
import type { DataRecords } from './data-records.ts'
import {
  isHalfSealed,
  locateFormer,
  locatePaths,
  provideOpenDirectory,
  SEALED_SUFFIX,
  seal,
} from './sealed-directory.ts'

/** The delay before a failed removal is repeated. */
const RETRY_MS = 5_000

/** The fields of a start step's result that describe the data directory. */
interface ProvidedData {
  readonly dataDirectory: string
  readonly keptFolder?: string
  readonly isOpenToImageUser?: true
}

export interface HostDataOptions {
  readonly hostId: string
  /** The absolute path of the folder that contains this host's data directories. */
  readonly folder: string
  /** Returns the path by which a process reaches a directory. Default: the same path. */
  readonly show?: (path: string) => string
  /** True if Waiter creates the accounts. Then only it knows whom restored files must belong to. */
  readonly givesFiles?: boolean
  readonly records: DataRecords
  readonly clock: Clock
  readonly log: Logger
}

/**
 * Manages the data directories on this host. As a start step of the process scheduler, it gives a service its directory
 * only if the record names this host, whatever the leader has ordered. It also carries out removals.
 */
export class HostData {
  readonly #options: HostDataOptions
  readonly #unsubscribe: () => void
  #isRemoving = false
  #isStopped = false
  #cancelRetry: CancelTimer | undefined

  constructor(options: HostDataOptions) {
    this.#options = options
    this.#unsubscribe = options.records.onChange(() => void this.#removeAll())
    void this.#removeAll()
  }

  stop(): void {
    this.#isStopped = true
    this.#unsubscribe()
    this.#cancelRetry?.()
  }

  appliesTo({ core }: ServiceDefinition): boolean {
    return core['data-directory'] === true
  }

  /** @throws WaiterError WTR_DATA_UNAVAILABLE if somebody must act, or a retryable error */
  async prepare(start: {
    readonly definition: ServiceDefinition
    readonly identity: Account | null
    readonly earlier?: { readonly environment?: Readonly<Record<string, string>> }
  }): Promise<ProvidedData & { readonly environment: Readonly<Record<string, string>> }> {
    const { definition, identity: account } = start
    const claim = dataClaimOf(definition)
    if (claim === undefined) throw notAssigned(definition.id)
    const record = this.#requireOwn(await this.#read(claim), claim)
    const provided = await this.#provide(record, claim, definition, account)
    const path = this.#options.show?.(provided.dataDirectory) ?? provided.dataDirectory
    const { env, image } = definition.effective
    // An earlier step may have added to a value, such as PATH.
    const own = Object.entries(env).map(([name, value]) => [name, start.earlier?.environment?.[name] ?? value])
    const expanded = expandDataVariable(Object.fromEntries(own), image === undefined ? path : CONTAINER_DATA_PATH)
    return { environment: { ...expanded, WAITER_DATA: path }, ...provided }
  }

  async #provide(
    record: DataRecord,
    claim: DataClaim,
    definition: ServiceDefinition,
    account: Account | null,
  ): Promise<ProvidedData> {
    const { image, keep = [] } = definition.effective
    const path = join(this.#options.folder, record.name)
    if (record.name.endsWith(SEALED_SUFFIX))
      return await onDisk(path, () => this.#openSealed(record, claim, definition, account))
    const wasSealing = record.state === 'created' && (await onDisk(path, () => isHalfSealed(path)))
    if (!wasSealing) {
      await onDisk(path, () =>
        record.state === 'planned' ? createDirectory(path, account) : this.#checkDirectory(record, path, account),
      )
      if (record.state === 'planned' || record.path !== path) await this.#confirm(record, claim, record.name)
      if (image === undefined || keep.length === 0) return { dataDirectory: path }
    }
    await onDisk(path, () => seal(path))
    const sealed = await this.#confirm(record, claim, record.name + SEALED_SUFFIX)
    return await this.#provide(sealed, claim, definition, account)
  }

  async #openSealed(
    record: DataRecord,
    claim: DataClaim,
    { effective }: ServiceDefinition,
    account: Account | null,
  ): Promise<ProvidedData> {
    const path = join(this.#options.folder, record.name)
    const [keptFolder, former] = [locatePaths(path), locateFormer(path)]
    for (const directory of [path, keptFolder]) {
      const uid = await findDirectoryOwner(directory)
      if (uid === undefined) throw dataUnavailable(DATA_PROBLEMS.missing(record, directory))
      if (uid !== process.getuid?.()) throw dataUnavailable(DATA_PROBLEMS.notSealed(record, directory))
    }
    if (record.path !== path) await this.#confirm(record, claim, record.name)
    if ((await findDirectoryOwner(former)) !== undefined) {
      await this.#checkDirectory(record, former, account)
      return { dataDirectory: former, keptFolder }
    }
    // A container of root may have left a set-uid program there.
    if (effective.image === undefined) throw dataUnavailable(DATA_PROBLEMS.onlyForImages(record, keptFolder))
    return { dataDirectory: await provideOpenDirectory(path), keptFolder, isOpenToImageUser: true }
  }

  /**
   * Returns the path of a service's directory, if the cached record says that this host has it.
   *
   * @param used the directory that its instance has had, which may have become a former one since
   */
  find(definition: ServiceDefinition, used?: string): string | undefined {
    const { records, hostId, folder } = this.#options
    const claim = dataClaimOf(definition)
    const former =
      claim && used !== undefined
        ? records.find({ ...claim, token: nameFormer(claim.token, basename(used)) })
        : undefined
    const record = former ?? (claim && records.find(claim))
    if (record?.state !== 'created' || record.host !== hostId) return undefined
    const path = join(folder, record.name)
    return record.name.endsWith(SEALED_SUFFIX) ? locateFormer(path) : path
  }

  /** Falls back to the cache without a quorum, so that a crashed instance restarts while the cluster has no leader. */
  async #read(claim: DataClaim): Promise<DataRecord | undefined> {
    const { records } = this.#options
    try {
      return await records.read(claim)
    } catch (error) {
      const cached = records.find(claim)
      if (cached?.state !== 'created') throw error
      return cached
    }
  }

  #requireOwn(record: DataRecord | undefined, claim: DataClaim): DataRecord {
    if (record?.host !== this.#options.hostId || record.state === 'removing') throw notAssigned(claim.token)
    const problem = findDataProblem(record, claim)
    if (problem !== undefined) throw dataUnavailable(problem)
    return record
  }

  async #checkDirectory(record: DataRecord, path: string, account: Account | null): Promise<void> {
    const uid = await findDirectoryOwner(path)
    if (uid === undefined) throw dataUnavailable(DATA_PROBLEMS.missing(record, path))
    if (account === null) return
    if (uid !== account.uid && this.#options.givesFiles) await giveDirectory(path, uid, account)
    if ((await findDirectoryOwner(path)) !== account.uid)
      throw dataUnavailable(DATA_PROBLEMS.foreignFiles(record, path, `${account.uid}:${account.gid}`))
    await openFolder(this.#options.folder)
  }

  /** Records that the directory exists. No instance may write to it before, because the leader could still move it. */
  async #confirm({ name, host }: DataRecord, claim: DataClaim, newName: string): Promise<DataRecord> {
    const path = join(this.#options.folder, newName)
    const isSame = (record: DataRecord | undefined): record is DataRecord =>
      record?.host === host && [name, newName].includes(record.name) && record.state !== 'removing'
    const stored = await this.#options.records.update(claim, record =>
      isSame(record) ? { ...record, state: 'created', name: newName, path } : record,
    )
    if (!isSame(stored)) throw notAssigned(claim.token)
    return stored
  }

  /** Removes this host's directories that are marked for removal, one at a time. */
  async #removeAll(): Promise<void> {
    const { records, hostId, clock, log } = this.#options
    if (this.#isRemoving || this.#isStopped) return
    this.#isRemoving = true
    this.#cancelRetry?.()
    const findDue = (): readonly DataRecord[] =>
      records.all().filter(({ state, host }) => state === 'removing' && host === hostId)
    const tried = new Set<string>()
    const findNext = (): DataRecord | undefined => findDue().find(({ name }) => !tried.has(name))
    for (let record = findNext(); record !== undefined && !this.#isStopped; record = findNext()) {
      const { token, name } = record
      tried.add(name)
      await this.#remove(record).catch(error =>
        log.warn({ err: error, token, name }, 'cannot remove a data directory; retrying'),
      )
    }
    this.#isRemoving = false
    if (!this.#isStopped && findDue().length > 0)
      this.#cancelRetry = clock.schedule(RETRY_MS, () => void this.#removeAll())
  }

  async #remove(cached: DataRecord): Promise<void> {
    const { records, folder, hostId, log } = this.#options
    const { token, owner, name } = cached
    const isDue = (record: DataRecord | undefined): boolean =>
      record?.name === name && record.state === 'removing' && record.host === hostId
    // The cache of a node that replays its log shows old states, so confirm the order before deleting anything.
    if (!isDue(await records.read(cached))) return
    // A crash may have left the files under the name of a sealed directory.
    for (const one of [name, name + SEALED_SUFFIX]) await deleteDirectory(join(folder, one))
    await records.update(cached, record => (isDue(record) ? undefined : record))
    log.info({ token, owner, name }, 'removed a data directory')
  }
}

async function onDisk<T>(path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (error) {
    if (error instanceof WaiterError) throw error
    const problem = `Cannot prepare the data directory ${path}: ${(error as NodeJS.ErrnoException).code}.`
    throw schedulerError('WTR_START_FAILED', `${problem} Check the free space and permissions of that disk.`, error)
  }
}

/** The leader corrects this state by itself, by stopping the service on this host. */
function notAssigned(token: string): WaiterError {
  return schedulerError('WTR_START_FAILED', `The data directory of ${token} is not assigned to this host.`)
}
