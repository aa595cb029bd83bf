import { type Clock, type Logger, WaiterError } from '@waiter/base'
import { type CgroupPlace, DiskShortage, type FindIdentity } from '@waiter/drivers/process-parts'
import type { HostReleases, ReleaseId, ReleaseRecord } from '@waiter/releases'
import type { SecretSealer, ServiceDefinition } from '@waiter/services'
import type { ReleaseDirectories } from './release-directories.ts'

/** Says which of a token's versions decides about what they share. */
export interface Preference {
  /** The releases of the latest version, unless it is withdrawn, and then of its fallback. */
  readonly releases: readonly ReleaseId[]
  readonly isStepRunning: boolean
}

/** The parts of a host that its starts and builds share. */
export interface ReleaseHost {
  readonly hostId: string
  readonly architecture: string
  readonly releases: HostReleases
  /** Reads a release's record with a linearizable read. Returns undefined if the release does not exist. */
  findRecord(id: ReleaseId): Promise<ReleaseRecord | undefined>
  /** Returns the release in which a service's release step has left its files, if it has. */
  findStepFiles?(definition: ServiceDefinition): Promise<ReleaseId | undefined>
  /** Returns true while a release step of the service's token is unfinished. */
  isStepRunning?(definition: ServiceDefinition): Promise<boolean>
  /** Lists the releases that may get a token's requests. Returns undefined if that is unknown. */
  listServing?(token: string): Promise<readonly ReleaseId[] | undefined>
  /** Lists the versions under a token's open tags, from this node's copy of the store. */
  listOpenVersions?(token: string): readonly { readonly id: string; readonly release: ReleaseId | undefined }[]
  /** @param confirms asks the leader. Otherwise this node's copy of the store answers. */
  readPreference?(token: string, confirms: boolean): Promise<Preference>
  /** Lists the names of the data directories that new tokens have not inherited. */
  listFormerData?(): readonly string[]
  /** Decrypts the secrets of builds. */
  readonly secretSealer?: SecretSealer
  readonly directories: ReleaseDirectories
  readonly findIdentity: FindIdentity
  /** The variables that instances and builds inherit. */
  readonly starterEnvironment: Readonly<Record<string, string>>
  /** Returns the certificate, proxy and registry settings that builds inherit. */
  readDownloadSettings(): Readonly<Record<string, string>>
  readonly shell: string
  readonly openFiles: number | null
  readonly cgroupPlace: CgroupPlace | null
  /** The limit on the processes and threads of one `run-as-user`. */
  readonly userPidsMax: number | null
  readonly buildMsMax: number
  readonly clock: Clock
  readonly log: Logger
  /** Aborts when the control process stops. */
  readonly signal: AbortSignal
  /** Flushes new directories and removes unused ones, in the background. */
  sweep(): void
}

/**
 * Describes an error of the operating system for the service's owner. A `WaiterError` is returned as it is.
 *
 * @param action completes the sentence "The host … cannot"
 */
export function describeHostTrouble({ hostId }: ReleaseHost, action: string, cause: unknown): WaiterError {
  if (cause instanceof WaiterError) return cause
  const { code, message } = cause as NodeJS.ErrnoException
  const isFull = cause instanceof DiskShortage || code === 'ENOSPC' || code === 'EDQUOT'
  const sizes = cause instanceof DiskShortage ? ` (${message})` : ''
  const why = isFull ? `its disk is full${sizes}. Free some space in its data directory` : message
  return new WaiterError(`The host ${hostId} cannot ${action}: ${why}.`, {
    code: isFull ? 'WTR_NO_SPACE' : 'WTR_RELEASE_UNAVAILABLE',
    status: isFull ? 507 : 503,
    cause,
  })
}
