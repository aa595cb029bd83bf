import { md5 } from '@waiter/base'
import { PARAMETERS, type ParameterName } from '../keys/key-table.ts'
import { type PreviousToken, type Tag, type TokenRecord, tagsOf, writesOf } from '../model/token.ts'
import type { EndedTag } from '../model/version-tag.ts'
import { canonicalJson } from '../values/json.ts'
import { oncePerObject } from '../values/once-per-object.ts'
import { isVersionId, VERSION_ID_CHARS } from './version-names.ts'

/** The parameters that say who calls a service, and as whom it runs. Every version gets the token's present values. */
export const ACCESS_PARAMETERS: readonly ParameterName[] = [
  'authentication',
  'internal',
  'namespace',
  'permitted-user',
  'run-as-user',
]
const OWN_PARAMETERS = PARAMETERS.map(({ name }) => name).filter(name => !ACCESS_PARAMETERS.includes(name))

/** A version of a token that an address can name. */
export interface KnownVersion {
  readonly id: string
  /** The newest write of the version. */
  readonly write: PreviousToken
  /** True if the token describes this version at present. */
  readonly isLatest: boolean
  readonly tags: readonly Tag[]
}

/** The address in a request, and the version that it names. */
export interface AddressedVersion {
  /** The tag, id or label, as the request gave it. */
  readonly selector: string
  /** Where the request has the selector: in its host name, in `x-waiter-token`, or in `x-waiter-version`. */
  readonly place: 'host' | 'token' | 'version'
  /** Undefined if the token has no such version. */
  readonly found: KnownVersion | undefined
  /** Present if the selector was a tag. */
  readonly ended?: EndedTag | undefined
}

/** Returns the parameters that make a version: its code and its settings. */
export function pickOwnParameters(write: PreviousToken): PreviousToken {
  return Object.fromEntries(OWN_PARAMETERS.flatMap(name => (write[name] === undefined ? [] : [[name, write[name]]])))
}

/** Returns the id of a write's version. Callers keep it in their settings, so the hash must never change. */
export const versionIdOf: (write: PreviousToken) => string = oncePerObject(write =>
  md5(canonicalJson(pickOwnParameters(write))).slice(0, VERSION_ID_CHARS),
)

/** Returns the token's writes since it was last created or handed over, newest first. */
export function listOwnWrites(record: TokenRecord): readonly PreviousToken[] {
  const writes = writesOf(record)
  const foreign = writes.findIndex(({ owner }) => owner !== record.owner)
  return foreign < 0 ? writes : writes.slice(0, foreign)
}

/** Lists the versions in the token's history and under its tags, newest first, each once. */
export const listKnownVersions: (record: TokenRecord) => readonly KnownVersion[] = oncePerObject(record => {
  const tags = tagsOf(record)
  const byId = new Map<string, KnownVersion>()
  for (const write of [...listOwnWrites(record), ...tags.map(tag => tag.write)]) {
    const id = versionIdOf(write)
    // A token that only holds secrets for its first deployment is no version.
    if (byId.has(id) || Object.keys(pickOwnParameters(write)).length === 0) continue
    byId.set(id, { id, write, isLatest: write === record, tags: tags.filter(tag => tag.id === id) })
  }
  const timeOf = ({ write }: KnownVersion): number => write['last-update-time'] ?? 0
  return [...byId.values()].sort((a, b) => timeOf(b) - timeOf(a))
})

/** Returns true if the token's callers may use the version. */
export function isOpenVersion({ tags }: Pick<KnownVersion, 'tags'>): boolean {
  return tags.some(tag => tag['is-open'])
}

/** Finds a version by a tag or by its id. */
export function findVersion(record: TokenRecord, selector: string): KnownVersion | undefined {
  return listKnownVersions(record).find(({ id, tags }) => id === selector || tags.some(({ name }) => name === selector))
}

/** Finds the newest version with this `version` parameter. A closed trial does not take a label from another version. */
export function findLabelledVersion(record: TokenRecord, label: string): KnownVersion | undefined {
  const labelled = listKnownVersions(record).filter(({ write }) => write.version === label)
  const writes = listOwnWrites(record)
  return labelled.find(one => writes.includes(one.write) || isOpenVersion(one)) ?? labelled[0]
}

export function addressVersion(
  record: TokenRecord,
  selector: string,
  place: AddressedVersion['place'],
): AddressedVersion {
  const ended = record['version-tags']?.ended.find(({ name }) => name === selector)
  return { selector, place, found: findVersion(record, selector), ended }
}

/**
 * Reads `x-waiter-version` as an address. Returns undefined if the header only gives the token's service another label,
 * as any header that describes a service would.
 */
export function addressByHeader(record: TokenRecord, value: string): AddressedVersion | undefined {
  const addressed = addressVersion(record, value, 'version')
  if (addressed.found !== undefined || addressed.ended !== undefined) return addressed
  // In any other token, the label may be what selects the code, as in a command that reads it.
  if (record.release === undefined && tagsOf(record).length === 0) return undefined
  return { ...addressed, found: findLabelledVersion(record, value) }
}

/** Returns true if callers may use this selector with the token, now or until recently. No other name may hide it. */
export function isSelectorInUse(record: TokenRecord, selector: string): boolean {
  const { live = [], ended = [] } = record['version-tags'] ?? {}
  return (isVersionId(selector) && record.deleted !== true) || [...live, ...ended].some(({ name }) => name === selector)
}
