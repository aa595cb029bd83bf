import type { Millis } from '@waiter/base'

/** For each setting in which a trial differed from its token, a hash of the token's value at that time. */
export type ReplacedValues = Readonly<Record<string, string>>

/** A name that the owner has given to a version. */
export interface VersionTag<Write> {
  readonly name: string
  /** See `versionIdOf`. */
  readonly id: string
  /** The newest write of the version, without its history. With it, the version outlasts the token's history. */
  readonly write: Write
  /** True if the token's callers may use the version. Otherwise only those who manage the token may. */
  readonly 'is-open': boolean
  /** The version is a trial whose owner has asked for its release step. */
  readonly 'runs-release-step'?: true | undefined
  /** Present if the version was made as a trial. Its promotion learns from it which settings have changed since. */
  readonly replaced?: ReplacedValues | undefined
  readonly 'expires-after-hours'?: number | undefined
  /** The token's former editor, who set the tag or wrote its version. The version runs again once the tag is opened. */
  readonly 'former-editor'?: string | undefined
  /** When the tag was last set or changed, and by whom. */
  readonly time: Millis
  readonly user: string
}

/** A tag that no longer exists. Its callers are told so, and nobody can take its host name. */
export interface EndedTag {
  readonly name: string
  readonly time: Millis
  readonly cause: 'removed' | 'expired'
}

export interface TrialStep {
  /** A hash of the code and the command. */
  readonly step: string
  readonly version: string | undefined
  readonly time: Millis
}

/** The tags of a token, and the other facts about its versions that belong to none of its writes. */
export interface VersionTags<Write> {
  /** Sorted by name. */
  readonly live: readonly VersionTag<Write>[]
  /** Newest first. */
  readonly ended: readonly EndedTag[]
  /** The release step that a trial was last allowed to run. It may have migrated the data, even if its tag has ended. */
  readonly 'trial-step'?: TrialStep | undefined
  /** The file that keeps a second version from running. Read it with `findStore`. */
  readonly store?: string | undefined
  /** The etags that the write with the etag `to` had before the leader added kept paths to it. */
  readonly amended?: { readonly from: readonly string[]; readonly to: string } | undefined
}
