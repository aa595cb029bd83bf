// The files that a host has set aside instead of deleting them.
import type { Millis } from '@waiter/base'

/** How long files stay after they were set aside. */
export const ASIDE_KEPT_MS: number = 7 * 86_400_000

/** Who has written some files. A directory of Waiter 0.4.0 tells only a part of this. */
export interface AsideWriter {
  readonly token?: string | undefined
  /** The owner of the token when the process started. */
  readonly owner?: string | undefined
  readonly user?: string | undefined
  readonly service?: string | undefined
  readonly version?: string | undefined
  readonly release?: string | undefined
  /** When the process started. In a release, it is the first start after the release step, or 0 without a step. */
  readonly startedAtMs?: Millis | undefined
  /** When an instance last became healthy there. */
  readonly healthyAtMs?: Millis | undefined
  /** True if only pinned services have written data there, so that no kept path begins with it. */
  readonly isPinned?: boolean | undefined
}

export interface AsideContent {
  readonly files: number
  readonly bytes: number
  /** The part of `bytes` that looks like caches, logs and temporary files. */
  readonly scratchBytes: number
  readonly hasData: boolean
  readonly changedAtMs: Millis
  /** Some of the files, with databases first. Those in the home directory begin with `~/`. */
  readonly examples: readonly string[]
  /** The entries of `keep` that would keep the data. */
  readonly keep: readonly string[]
  /** A hash of each file with data, by its path. Absent if there are many or large files. */
  readonly digests?: Readonly<Record<string, string>> | undefined
}

export interface AsideEntry extends AsideWriter {
  readonly id: string
  readonly place: 'code' | 'home'
  /** `in-place` means that the host has not removed the directory yet. */
  readonly state: 'in-place' | 'set-aside' | 'dropped'
  readonly setAsideAtMs?: Millis | undefined
  readonly content: AsideContent
}

/** An entry as the API shows it. */
export interface AsideRow
  extends Pick<AsideEntry, 'id' | 'place' | 'state'>,
    Pick<AsideContent, 'files' | 'bytes' | 'examples' | 'keep' | 'digests'> {
  readonly host: string
  readonly node: string
  readonly owner: string | null
  readonly version: string | null
  readonly release: string | null
  readonly 'service-id': string | null
  readonly 'written-at': string
  readonly 'expires-at': string | null
  /** The kept paths that have begun with a copy of this entry. Later writes went to the data directory. */
  readonly superseded: readonly string[]
  /** Present if the files were written at the address of a trial or an old version. */
  readonly 'of-pinned-service'?: true
  /** Set if a deleted token of the same name has written the files. No deployment keeps them. */
  readonly 'of-earlier-token'?: true
}

/** Asks a host to put the files that it has received in their places, before the token's next instance starts. */
export interface RecoveryOrder {
  readonly transfer: string
  readonly token: string
  readonly owner: string
  readonly place: 'code' | 'home'
  /** The release beside which the files were written, perhaps on another host. They may name its directory. */
  readonly release?: string | undefined
}

export type RecoveryState =
  | { readonly state: 'waiting' }
  | { readonly state: 'done'; readonly files: number; readonly replaced: number; readonly skipped: readonly string[] }
  | { readonly state: 'failed'; readonly message: string }

export interface AsideScope {
  /**
   * Leaves out `node_modules` and the like at the top of a directory that is still in place. Their files never count as
   * data, and looking through them takes seconds.
   */
  readonly skipsTools?: boolean
}

/** The caller checks the rights. Archives travel in pieces, which are encoded in base64. */
export interface HostAsideCalls {
  /** @param users the users that the token has run as, by which directories of Waiter 0.4.0 are found */
  listAside(token: string, users: readonly string[], scope?: AsideScope): Promise<readonly AsideEntry[]>
  /** Begins a tar archive of an entry, or of some paths in it. @returns the name of the transfer */
  packAside(id: string, paths: readonly string[]): Promise<string>
  /** Returns the next piece, which is empty at the end. */
  readAside(transfer: string, offset: number): Promise<string>
  receiveAside(transfer: string, offset: number, piece: string): Promise<void>
  orderRecovery(order: RecoveryOrder): Promise<void>
  findRecovery(token: string, owner: string, transfer: string): Promise<RecoveryState>
}
