import type { TypedCheck } from '../values/value-checks.ts'
import type { WaiterRelease } from './releases.ts'

/** A part of a value that came with a later release than its key. Earlier releases reject a token that has it. */
export interface LaterPart {
  /** Names the part in a message. */
  readonly name: string
  readonly since: WaiterRelease
}

/** What is declared about every key of a token, including those that only Waiter sets. */
export interface BaseEntry {
  /** One or two sentences of Markdown. Links are relative to docs/reference. */
  readonly about: string
  /** The release that introduced the key. No token gets the key while a member of the cluster lacks it. */
  readonly since: WaiterRelease
  /** Relaxes that rule for values that earlier releases may ignore: `false` and `[]` (`off`), or all of them (`any`). */
  readonly mayBeIgnored?: 'off' | 'any'
  /** Lists the later parts of a value, which may be invalid. */
  readonly listLaterParts?: (value: unknown) => readonly LaterPart[]
}

/** Everything that the code and the manual know about a key that users set. */
export interface KeyEntry extends BaseEntry {
  /** It also gives the key its JSON Schema and its TypeScript type. */
  readonly check: TypedCheck<unknown>
  /** The value that applies if neither the token, its profile nor the cluster's configuration sets one. */
  readonly default?: unknown
  /** Neither a profile, the cluster's defaults nor a header can set the key. */
  readonly isTokenOnly?: true
  /** The token's editor cannot change the key. */
  readonly isOwnerOnly?: true
  /**
   * The spec of a Kubernetes object cannot have the key, although it works with pods. An object runs an image as a
   * private service, and must not name another user, platform or namespace.
   */
  readonly isNotForObjects?: true
  /** Replaces `about` and the default in the definition of the Kubernetes objects. */
  readonly aboutInObjects?: string
}

/** A service parameter is a key that is hashed into the service id, so that a change of it makes a new version. */
export interface ParameterEntry extends KeyEntry {
  /** Every service has the parameter, and it has no default. */
  readonly isRequired?: true
  /** Waiter takes the required parameter from the request if the token omits it. */
  readonly isFilledIn?: true
  /** An override may change the parameter without creating a new service. */
  readonly isOverridable?: true
  /** The value of the parameter's `x-waiter-*` header is used as plain text instead of being parsed as JSON. */
  readonly isTextHeader?: true
  /** Any value but `false` makes the token's service private. Such a parameter also needs `isTokenOnly`. */
  readonly makesPrivate?: true
  /** The parameter is accepted for compatibility with the original Waiter, but is ignored. */
  readonly hasNoEffect?: true
}

export const TEXT = { isTextHeader: true } as const
export const OVERRIDABLE = { isOverridable: true } as const
export const PRIVATE = { makesPrivate: true, isTokenOnly: true } as const
export const NO_EFFECT = { hasNoEffect: true } as const

type Entries = Readonly<Record<string, KeyEntry>>

/** The values of all keys of a table, under their wire names. */
export type ValuesOf<Table extends Entries> = {
  readonly [Name in keyof Table]: Table[Name]['check'] extends TypedCheck<infer Value> ? Value : never
}

/** The names of the keys whose entries have this field. */
export type NamesWith<Table extends Entries, Field extends keyof ParameterEntry> = {
  [Name in keyof Table]: Field extends keyof Table[Name] ? Name : never
}[keyof Table]
