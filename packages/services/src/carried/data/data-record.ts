// A token with `data-directory` has one directory on one host. The store has a record for it, which outlives the token.
import { type Millis, md5 } from '@waiter/base'
import type { PrivateIdentity } from '../../description/private-service.ts'
import { STORE_PREFIXES } from '../../store-keys.ts'

/** The folder in Waiter's own data directory that contains the data directories of tokens. */
export const DATA_FOLDER = 'app-data'
/** The folder beside `.waiter` that gives applications paths without dots, and the file that marks it as Waiter's. */
export const DOTLESS_FOLDER = 'waiter-run'
export const DOTLESS_MARK = '.made-by-waiter'

const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,80}$/
const TOKEN_PART_CHARS_MAX = 48
/** This keeps the name of a claim within the 63 characters of a label. */
const CLAIM_TOKEN_CHARS_MAX = 18

export interface DataRecord extends PrivateIdentity {
  /**
   * - `planned`: the leader has chosen a host, but no instance has started. The leader may still choose another one.
   * - `created`: the directory may contain data. Nobody creates it again, so a missing directory prevents all starts.
   * - `removing`: the host deletes the directory, and then this record.
   */
  readonly state: 'planned' | 'created' | 'removing'
  /** The id of the host, or the result of `nameVolumePlace` if the directory is a volume on Kubernetes. */
  readonly host: string
  /** The directory's name in `DATA_FOLDER`. It has a random part, so a removed directory is never found again. */
  readonly name: string
  /** The only `run-as-user` whose services get the directory. */
  readonly user: string
  /** The absolute path, once the host has reported it. */
  readonly path?: string | undefined
  /**
   * The 403 with which Kubernetes refuses the removal of a claim. A user may have the record forgotten if the refusal has
   * been repeated, and Waiter cannot even see whether the claim exists.
   */
  readonly refusal?: { readonly message: string; readonly isForgettable: boolean } | undefined
  /** True if the leader has derived the record from a claim that it found. See `isProvisional`. */
  readonly isAdopted?: true | undefined
  /** How the token uses the directory, as long as Waiter alone has chosen it. A new token does not inherit such a directory. */
  readonly automatic?: { readonly keep: readonly string[]; readonly isSingle: boolean } | undefined
  /** True from a take-over until the next start. The instances that run meanwhile have another directory, and must stop. */
  readonly isSwapped?: true | undefined
  readonly 'created-at': Millis
  /** When a user last asked for the removal. Waiter 0.4.0 does not store it. */
  readonly 'removed-at'?: Millis
}

/** Returns true for an adopted claim that no token has used since. A snapshot knows better, and no limit counts it. */
export function isProvisional({ state, isAdopted }: DataRecord): boolean {
  return state === 'planned' && isAdopted === true
}

/** Returns the store key of a token's directory. Each owner of a token name has another key. */
export function dataKeyOf({ token, owner }: PrivateIdentity): string {
  return STORE_PREFIXES.dataDirectories + md5(JSON.stringify([token, owner]))
}

/** Builds a directory name that operators can recognize. @param unique random letters and digits */
export function nameDataDirectory(token: string, unique: string): string {
  const readable = token.replace(/[^A-Za-z0-9._-]/g, '-').replace(/^[._-]+/, '')
  return `${readable.slice(0, TOKEN_PART_CHARS_MAX) || 'token'}-${unique}`
}

/** @throws Error if the name could lead outside `DATA_FOLDER`, which only an edited snapshot can cause */
export function parseDataRecord(text: string): DataRecord {
  const record = JSON.parse(text) as DataRecord
  if (typeof record.name === 'string' && NAME.test(record.name)) return record
  throw new Error('the record of a data directory has an invalid name')
}

/** Returns the directory's path on its host, or its path within Waiter's data directory if the former is unknown. */
export function dataPathOf(record: DataRecord): string {
  if (readVolumePlace(record.host) !== undefined) return nameVolumeClaim(record)
  return record.path ?? `${DATA_FOLDER}/${record.name}`
}

/** Says where a directory is, for a message. */
export function describeDataPlace(record: DataRecord): string {
  const place = readVolumePlace(record.host)
  if (place === undefined) return `${dataPathOf(record)} on the host ${record.host}`
  return `the claim ${dataPathOf(record)} in namespace ${place.namespace} of the platform ${place.platform}`
}

export interface VolumePlace {
  readonly platform: string
  readonly namespace: string
}

export function nameVolumePlace({ platform, namespace }: VolumePlace): string {
  return `${platform}/${namespace}`
}

/** Returns undefined for the id of a host, which has no slash. */
export function readVolumePlace(host: string): VolumePlace | undefined {
  const [, platform, namespace] = /^(.+)\/([a-z0-9-]{1,63})$/.exec(host) ?? []
  return platform === undefined || namespace === undefined ? undefined : { platform, namespace }
}

/**
 * Names the PersistentVolumeClaim of a directory. The name has no random part, so that a new installation of Waiter
 * finds the claim again. Each owner of a token name has another claim.
 */
export function nameVolumeClaim({ token, owner }: PrivateIdentity): string {
  const readable = token
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .slice(0, CLAIM_TOKEN_CHARS_MAX)
  return `waiter-data-${readable}-${md5(JSON.stringify([token, owner]))}`
}

/** Returns true for every name that `nameVolumeClaim` can return. */
export function isVolumeClaimName(name: string): boolean {
  return /^waiter-data-.*-[0-9a-f]{32}$/.test(name)
}
