import {
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmdirSync,
  rmSync,
  statSync,
} from 'node:fs'
import { basename, join } from 'node:path'
import { attempt, type InstanceId, type Logger, type ServiceId, type WaiterError } from '@waiter/base'
import { type ReplaceOptions, replaceFile, withReserve } from '@waiter/base/node'
import { type InstanceRecord, schedulerError } from '@waiter/schedulers'
import { isJsonObject, type ServiceDefinition } from '@waiter/services'
import { withEndCause } from '../migrations/end-causes.ts'
import { parseJson } from '../parse-json.ts'
import { removeUsersDirectory } from './remove-tree.ts'
import { Sandboxes } from './sandboxes.ts'

/** The limit on unreadable files kept for inspection. The oldest is removed first. */
const CORRUPT_FILES_MAX = 20
/** The size limit of a state file. A larger file cannot be valid. */
const STATE_FILE_BYTES_MAX = 4 * 1024 * 1024

/** State files are not fsynced, because the processes that they describe do not survive a power loss either. */
export const STATE_FILE: ReplaceOptions = { mode: 0o600, isDurable: false }
/** A file without which no instance starts. */
export const START_FILE: ReplaceOptions = { ...STATE_FILE, reserve: 'half' }

/** The stored state of one instance. It is written before the spawn (`pid` is null) and after every lasting change. */
export interface StoredInstance {
  readonly format: 1
  /** The machine's boot id. The pid and start time are only valid within that boot. */
  readonly bootId: string
  readonly pid: number | null
  readonly startTicks: number | null
  readonly hasEnded: boolean
  /** The path of the instance's cgroup, if it has one. */
  readonly cgroup?: string
  /** Set if the instance is a container, which has no `pid`. The file is written before the container is created. */
  readonly container?: StoredContainer
  readonly definition: ServiceDefinition
  readonly record: InstanceRecord
}

export interface StoredContainer {
  readonly name: string
  /** Whether the record has ports of the host. Otherwise it has the container's own address and ports. */
  readonly isPublished: boolean
  /** The container's network, unless it is the engine's default one. Older records lack it. */
  readonly network?: string | undefined
}

/** Saves the files in an instance's directory before it is removed. */
type SetHomeAside = (sandbox: string, instance: StoredInstance | undefined) => Promise<void>

/** The stored state of one service. */
export interface StoredService {
  readonly definition: ServiceDefinition
  readonly requested: number
}

/**
 * The scheduler's own files.
 *
 * ```
 * <dataDir>/owner.json  fence.json
 * <dataDir>/instances/<service-id>/service.json
 * <dataDir>/instances/<service-id>/<instance-id>.json      what is known about the instance
 * <dataDir>/work/…/                                        its working directory (`Sandboxes`)
 * <dataDir>/corrupt/                                       what could not be read, newest 20
 * ```
 * An instance's file does not lie in its working directory: that belongs to the user that the service
 * runs as, who must not be able to write which processes Waiter signals. Files are replaced by rename, so they are
 * never half-written after a crash of Waiter.
 */
export class StateFiles {
  readonly dataDir: string
  readonly sandboxes: Sandboxes
  readonly #instancesDir: string
  readonly #log: Logger
  readonly #setAside: SetHomeAside | undefined

  constructor(dataDir: string, log: Logger, setAside?: SetHomeAside) {
    this.#setAside = setAside
    this.#log = log
    makePassable(join(dataDir, 'instances'))
    makePassable(join(dataDir, 'work'))
    // Use the canonical path: working directories are recognised by their path in the environment of processes.
    this.dataDir = realpathSync(dataDir)
    this.#instancesDir = join(this.dataDir, 'instances')
    this.sandboxes = new Sandboxes(join(this.dataDir, 'work'), this.#instancesDir)
  }

  describeFailure(verb: 'write' | 'remove', id: ServiceId, cause: unknown): WaiterError {
    return schedulerError(
      'WTR_STATE_NOT_WRITTEN',
      `Cannot ${verb} the state of ${id} below ${this.dataDir}: ` +
        `${(cause as NodeJS.ErrnoException).code ?? 'unexpected error'}. Look at free space and rights.`,
      cause,
    )
  }

  serviceDir(id: ServiceId): string {
    return join(this.#instancesDir, id)
  }

  writeService(service: StoredService): void {
    makePassable(this.serviceDir(service.definition.id))
    // Releases without containers read only format 1. They would run the `cmd` of an image on the host.
    const stored = { format: service.definition.effective.image === undefined ? 1 : 2, ...service }
    replaceFile(join(this.serviceDir(service.definition.id), 'service.json'), JSON.stringify(stored), START_FILE)
  }

  removeService(id: ServiceId): void {
    rmSync(join(this.serviceDir(id), 'service.json'), { force: true })
  }

  writeInstance(instance: Omit<StoredInstance, 'format'>): void {
    const stored: StoredInstance = { format: 1, ...instance }
    replaceFile(this.#fileOf(stored.record.serviceId, stored.record.instanceId), JSON.stringify(stored), START_FILE)
  }

  /** Removes an ended instance's working directory and file. After a failure, `removeForgottenDirectories` retries. */
  removeInstance(serviceId: ServiceId, instanceId: InstanceId): void {
    const stored = this.#setAside && this.#read(this.#fileOf(serviceId, instanceId), parseStoredInstance)
    try {
      rmSync(this.#fileOf(serviceId, instanceId), { force: true })
    } catch (cause) {
      this.#log.warn({ instanceId, cause: String(cause) }, 'cannot remove the state file of an instance')
      return
    }
    this.removeSandbox(this.sandboxes.find(serviceId, instanceId), stored ?? undefined)
    this.sandboxes.forget(instanceId)
  }

  removeSandbox(sandbox: string, stored?: StoredInstance): void {
    void Promise.resolve(this.#setAside?.(sandbox, stored)).then(
      () => removeUsersDirectory(sandbox, this.#log),
      cause => this.#log.warn({ path: sandbox, cause: String(cause) }, 'cannot set the files of an instance aside'),
    )
  }

  /** Removes the directory of a deleted service if it is empty. */
  removeServiceDirIfEmpty(id: ServiceId): void {
    attempt(() => rmdirSync(this.serviceDir(id))) // The directory may not be empty yet.
  }

  listServiceIds(): ServiceId[] {
    return readdirSync(this.#instancesDir, { withFileTypes: true })
      .filter(entry => entry.isDirectory())
      .map(entry => entry.name)
  }

  readService(id: ServiceId): StoredService | null {
    return this.#read(join(this.serviceDir(id), 'service.json'), parseStoredService)
  }

  readInstances(id: ServiceId): StoredInstance[] {
    const found: StoredInstance[] = []
    const names = readdirSync(this.serviceDir(id))
    for (const name of names) {
      if (!name.endsWith('.json') || name === 'service.json') continue
      const stored = this.#read(join(this.serviceDir(id), name), parseStoredInstance)
      if (stored === null) continue
      if (stored.record.serviceId === id && `${stored.record.instanceId}.json` === name) {
        if (names.includes(stored.record.instanceId)) this.sandboxes.recall(id, stored.record.instanceId)
        found.push(stored)
      } else this.#moveAside(join(this.serviceDir(id), name), 'it names another instance')
    }
    return found
  }

  /** Lists the instances that have a state file, with the time of its last write. */
  listInstances(id: ServiceId): { readonly instanceId: InstanceId; readonly writtenAtMs: number }[] {
    return readdirSync(this.serviceDir(id))
      .filter(name => name.endsWith('.json') && name !== 'service.json')
      .map(name => ({
        instanceId: name.slice(0, -'.json'.length),
        writtenAtMs: readChangeMs(join(this.serviceDir(id), name)),
      }))
  }

  #fileOf(serviceId: ServiceId, instanceId: InstanceId): string {
    return join(this.serviceDir(serviceId), `${instanceId}.json`)
  }

  #read<T>(path: string, parse: (value: unknown) => T | null): T | null {
    let text: string
    try {
      text = readFileSync(path, 'utf8')
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code !== 'ENOENT') this.#moveAside(path, String(cause))
      return null
    }
    const parsed = text.length > STATE_FILE_BYTES_MAX ? null : parse(parseJson(text))
    if (parsed === null) this.#moveAside(path, 'its content is not what Waiter writes')
    return parsed
  }

  #moveAside(path: string, why: string): void {
    const corruptDir = join(this.dataDir, 'corrupt')
    this.#log.error(
      { path, why, movedTo: corruptDir },
      'an unreadable state file is being moved aside; Waiter will stop the processes that it described',
    )
    try {
      mkdirSync(corruptDir, { recursive: true, mode: 0o700 })
      const kept = readdirSync(corruptDir).sort()
      for (const name of kept.slice(0, Math.max(0, kept.length - CORRUPT_FILES_MAX + 1))) {
        rmSync(join(corruptDir, name), { recursive: true, force: true })
      }
      renameSync(path, join(corruptDir, `${Date.now()}-${basename(path)}`))
    } catch (cause) {
      this.#log.error({ path, cause: String(cause) }, 'could not move the unreadable state file aside')
    }
  }
}

/** Returns a file's modification time, or infinity if it does not exist. */
export function readChangeMs(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Number.POSITIVE_INFINITY
}

/** Lets other users traverse the directory but not list it, whatever the umask. Services may run as other users. */
export function makePassable(path: string): void {
  withReserve('half', () => mkdirSync(path, { recursive: true, mode: 0o700 }))
  chmodSync(path, 0o711)
}

function parseStoredService(value: unknown): StoredService | null {
  if (!isJsonObject(value) || (value.format !== 1 && value.format !== 2) || !isDefinition(value.definition)) return null
  const requested = value.requested
  if (typeof requested !== 'number' || !Number.isSafeInteger(requested) || requested < 0) return null
  return { definition: value.definition, requested }
}

function parseStoredInstance(value: unknown): StoredInstance | null {
  if (!isJsonObject(value) || value.format !== 1) return null
  const { bootId, pid, startTicks, hasEnded, cgroup, container, definition, record } = value
  const isShaped =
    typeof bootId === 'string' &&
    isPidOrNull(pid) &&
    isPidOrNull(startTicks) &&
    typeof hasEnded === 'boolean' &&
    isDefinition(definition) &&
    isRecord(record)
  if (!isShaped) return null
  const stored = { format: 1, bootId, pid, startTicks, hasEnded, definition, record: withEndCause(record) } as const
  if (container !== undefined) return isContainer(container) ? { ...stored, container } : null
  return typeof cgroup === 'string' ? { ...stored, cgroup } : stored
}

function isContainer(value: unknown): value is StoredContainer {
  return (
    isJsonObject(value) && /^waiter-[\w-]+$/.test(String(value['name'])) && typeof value['isPublished'] === 'boolean'
  )
}

function isPidOrNull(value: unknown): value is number | null {
  return value === null || (typeof value === 'number' && Number.isSafeInteger(value) && value > 1)
}

/** Checks only the fields that the scheduler reads, because Waiter wrote the file from a validated description. */
function isDefinition(value: unknown): value is ServiceDefinition {
  if (!isJsonObject(value) || typeof value.id !== 'string' || !isJsonObject(value.core)) return false
  const effective = value.effective
  if (!isJsonObject(effective)) return false
  return (
    ['cmd', 'run-as-user', 'health-check-url'].every(key => typeof effective[key] === 'string') &&
    ['mem', 'ports', 'grace-period-secs', 'health-check-interval-secs'].every(key => typeof effective[key] === 'number')
  )
}

function isRecord(value: unknown): value is InstanceRecord {
  if (!isJsonObject(value)) return false
  const { extraPorts, flags } = value
  return (
    ['serviceId', 'instanceId', 'state', 'host', 'stderrTail'].every(key => typeof value[key] === 'string') &&
    ['port', 'startedAtMs'].every(key => typeof value[key] === 'number') &&
    ['healthyAtMs', 'endedAtMs'].every(key => value[key] === null || typeof value[key] === 'number') &&
    Array.isArray(extraPorts) &&
    extraPorts.every(port => typeof port === 'number') &&
    Array.isArray(flags) &&
    isJsonObject(value.extra)
  )
}
