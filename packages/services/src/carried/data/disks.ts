// What takes the space on the disk of a host's data directory.
import type { Millis } from '@waiter/base'

/** The kinds of files, in the words of messages. */
export const DISK_USER_KINDS = {
  'data-directory': 'data directory',
  'running-instances': 'running instances',
  'ended-instances': 'ended instances',
  'temporary-files': 'data of ended instances',
  releases: 'unpacked releases',
  'build-caches': 'build caches',
  archives: 'archives of releases',
  output: 'output of instances',
  logs: "Waiter's logs",
  store: "Waiter's store",
  statistics: 'statistics',
  reserve: "Waiter's reserve",
  other: 'other files on this disk',
} as const

export interface DiskUser {
  readonly kind: keyof typeof DISK_USER_KINDS
  /** The token, or the id of a service without one. Absent for files of the whole host. */
  readonly name?: string | undefined
  readonly bytes: number
}

export interface DiskReport {
  readonly host: string
  readonly node: string
  /** Waiter's data directory. */
  readonly path: string
  readonly 'size-bytes': number
  readonly 'free-bytes': number
  /** The resource that the disk is short of, if any. */
  readonly lacks: 'space' | 'inodes' | null
  /** The largest first. */
  readonly users: readonly DiskUser[]
}

/** A host stores this record while its disk is full. */
export interface FullDiskRecord extends DiskReport {
  readonly 'measured-at': Millis
}

/** The versions of the `node` on a host's PATH and of Waiter's own, such as 24.12.0. */
export interface HostNodes {
  readonly host: string
  readonly waiter: string
}

/** The API's questions about the files and programs of a host. Only the control process with the host's scheduler answers. */
export interface HostDiskCalls {
  measure(): Promise<DiskReport>
  /** Removes what the host can do without. @returns the releases that must stay, because of their unpacked files */
  free(): Promise<readonly string[]>
  /** Deletes the records of the releases that nothing names, except `held`. @returns those releases */
  collect(held: readonly string[]): Promise<readonly string[]>
  /** Removes the archives of collected releases. */
  drop(collected: readonly string[]): Promise<void>
  /** Removes all files of the ended instances of a token or service, except output, and what it has set aside. @returns how many had files */
  discard(name: string): Promise<number>
  findNodes(): Promise<HostNodes>
}

/** @example nameDiskUser({ kind: 'data-directory', name: 'shop' }) // 'data directory of shop' */
export function nameDiskUser({ kind, name }: Omit<DiskUser, 'bytes'>): string {
  // A host of a later release may know further kinds.
  const words = DISK_USER_KINDS[kind] ?? kind
  return name === undefined ? words : `${words} of ${name}`
}

/** Adds up the entries of the same kind and name, and puts the largest first. */
export function sumDiskUsers(users: readonly DiskUser[]): readonly DiskUser[] {
  const sums = Array.from(Map.groupBy(users, nameDiskUser).values(), same => ({
    ...same[0]!,
    bytes: same.reduce((sum, { bytes }) => sum + bytes, 0),
  }))
  return sums.filter(({ bytes }) => bytes > 0).sort((a, b) => b.bytes - a.bytes)
}
