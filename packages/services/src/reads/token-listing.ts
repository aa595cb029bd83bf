import { err, ok, type Result } from '@waiter/base'
import type { Entitlements } from '../access/entitlements.ts'
import type { TokenViewer } from '../access/version-access.ts'
import { visibleToken } from '../access/visible-env.ts'
import type { ServicesConfig } from '../config.ts'
import { listed } from '../keys/checks/map-checks.ts'
import type { TokenError, TokenRecord } from '../model/token.ts'
import { tokenVersion } from '../tokens/token-etag.ts'
import { SYSTEM_METADATA } from '../tokens/token-metadata.ts'
import { tokenError } from '../tokens/token-name.ts'
import { editableKeys } from '../tokens/token-record.ts'
import { formatIsoTime } from '../values/iso-time.ts'
import { isJsonObject, type JsonObject, ownValue } from '../values/json.ts'
import { compilePattern } from '../values/pattern.ts'
import { resolveVersion } from '../versions/token-versions.ts'

/** A parsed `GET /tokens` query, which a token watch also keeps. Create it with {@link parseTokenListingQuery}. */
export interface TokenListingQuery {
  readonly owners: readonly string[]
  readonly include: ReadonlySet<string>
  readonly isInMaintenance: boolean | undefined
  readonly managedBy: string | undefined
  readonly isRunAsRequester: boolean | undefined
  readonly requiresParameters: boolean | undefined
  /** Dotted paths that are shown under `parameters`. */
  readonly shownPaths: readonly string[]
  readonly filters: readonly TokenFilter[]
  readonly isWatch: boolean
  /** True if a watcher also wants updates about the objects that tokens refer to. */
  readonly wantsReferenceUpdates: boolean
  /** A watch ends after this long without a message. If undefined, the configured timeout applies. */
  readonly streamingTimeoutMs: number | undefined
}

interface TokenFilter {
  readonly path: string
  readonly accepted: readonly string[]
}

/** One element of the response of `GET /tokens`. */
export interface TokenListingEntry {
  readonly token: string
  readonly owner: string
  readonly maintenance: boolean
  readonly 'reference-type->reference-name': Readonly<Record<string, string>>
  readonly deleted?: boolean
  /** Null for a deleted token, which has no version. */
  readonly etag?: string | null
  readonly 'last-update-time'?: string
  readonly cluster?: string
  readonly 'service-id'?: string
  readonly parameters?: JsonObject
}

const OWN_PARAMETERS = [
  'can-manage-as-user',
  'include',
  'maintenance',
  'owner',
  'parameters',
  'reference-updates',
  'requires-parameters',
  'run-as-requester',
  'streaming-timeout',
  'watch',
]
export const QUERY_VALUES_MAX = 64

/** Parses the query of `GET /tokens`. Invalid values give a 400. */
export function parseTokenListingQuery(
  query: ReadonlyMap<string, readonly string[]>,
): Result<TokenListingQuery, TokenError> {
  const valueCount = [...query.values()].reduce((sum, values) => sum + values.length, 0)
  if (valueCount > QUERY_VALUES_MAX) {
    return err(tokenError(400, `The query has ${valueCount} values; at most ${QUERY_VALUES_MAX} are allowed`))
  }
  const flags: Record<string, boolean | undefined> = {}
  for (const name of ['maintenance', 'run-as-requester', 'requires-parameters', 'watch', 'reference-updates']) {
    const value = query.get(name)?.at(-1)
    if (value !== undefined && value !== 'true' && value !== 'false') {
      return err(tokenError(400, `${name} must be true or false`))
    }
    flags[name] = value === undefined ? undefined : value === 'true'
  }
  const streamingTimeout = query.get('streaming-timeout')?.at(-1)
  if (streamingTimeout !== undefined && !/^\d{1,9}$/.test(streamingTimeout)) {
    return err(tokenError(400, 'streaming-timeout must be an integer number of milliseconds'))
  }
  const others = [...query].filter(([name]) => !OWN_PARAMETERS.includes(name))
  const known = [...editableKeys(), ...SYSTEM_METADATA]
  const unknown = others.map(([name]) => name).filter(name => !known.includes(name.split('.')[0]!))
  if (unknown.length > 0) return err(tokenError(400, `Unsupported query parameter(s): ${listed(unknown)}`))
  return ok({
    owners: query.get('owner') ?? [],
    include: new Set((query.get('include') ?? []).flatMap(value => value.split(','))),
    isInMaintenance: flags.maintenance,
    managedBy: query.get('can-manage-as-user')?.at(-1),
    isRunAsRequester: flags['run-as-requester'],
    requiresParameters: flags['requires-parameters'],
    shownPaths: query.get('parameters') ?? [],
    filters: others.map(([path, accepted]) => ({ path, accepted })),
    isWatch: flags.watch === true,
    wantsReferenceUpdates: flags['reference-updates'] === true,
    streamingTimeoutMs: streamingTimeout === undefined ? undefined : Number(streamingTimeout),
  })
}

export interface TokenListingContext extends TokenViewer {
  readonly config: ServicesConfig
}

/** All tokens that the query selects, sorted by name. */
export function renderTokenListing(
  tokens: Iterable<readonly [string, TokenRecord]>,
  query: TokenListingQuery,
  context: TokenListingContext,
): TokenListingEntry[] {
  const entries: TokenListingEntry[] = []
  for (const [token, record] of tokens) {
    const entry = renderTokenEntry(token, record, { query, context })
    if (entry !== undefined) entries.push(entry)
  }
  return entries.sort((left, right) => (left.token < right.token ? -1 : 1))
}

/**
 * Renders one token's entry, or returns undefined if the query does not select it. A watch calls this for each change.
 */
export function renderTokenEntry(
  token: string,
  record: TokenRecord,
  { query, context }: { readonly query: TokenListingQuery; readonly context: TokenListingContext },
): TokenListingEntry | undefined {
  const { include, filters, shownPaths } = query
  // Hidden values must not leak through shown paths or through filters.
  const visible = filters.length + shownPaths.length === 0 ? record : visibleToken(record, context)
  if (!isSelected(visible, query, context.entitlements)) return undefined
  const serviceId = include.has('service-id') ? findServiceId(token, record, context.config) : undefined
  return {
    maintenance: record.maintenance !== undefined,
    owner: record.owner,
    'reference-type->reference-name': {},
    token,
    ...(include.has('metadata')
      ? {
          deleted: record.deleted === true,
          etag: tokenVersion(record) ?? null,
          'last-update-time': formatIsoTime(record['last-update-time']),
        }
      : {}),
    ...(include.has('cluster') ? { cluster: record.cluster } : {}),
    ...(serviceId === undefined ? {} : { 'service-id': serviceId }),
    ...(shownPaths.length === 0 ? {} : { parameters: showPaths(visible, shownPaths) }),
  }
}

function isSelected(record: TokenRecord, query: TokenListingQuery, entitlements: Entitlements): boolean {
  if (record.deleted === true && !query.include.has('deleted')) return false
  if (query.owners.length > 0 && !query.owners.includes(record.owner)) return false
  const isMaintained = record.maintenance !== undefined
  if (query.isInMaintenance !== undefined && query.isInMaintenance !== isMaintained) return false
  if (query.managedBy !== undefined && !entitlements.mayManageToken(query.managedBy, record.owner)) return false
  const isRunAsRequester = (record['run-as-user'] ?? '*') === '*'
  if (query.isRunAsRequester !== undefined && query.isRunAsRequester !== isRunAsRequester) return false
  const requiresParameters = (record['allowed-params'] ?? []).length > 0
  if (query.requiresParameters !== undefined && query.requiresParameters !== requiresParameters) return false
  return query.filters.every(filter => isAccepted(readPath(record, filter.path), filter.accepted))
}

/**
 * Returns true if the value equals an accepted text or fully matches it as a pattern. A lone `*` is a literal. A blank
 * filter accepts a missing value.
 */
function isAccepted(value: unknown, accepted: readonly string[]): boolean {
  if (value === undefined || value === null) return accepted.includes('')
  const text = typeof value === 'object' ? JSON.stringify(value) : String(value)
  return accepted.some(wanted => {
    if (wanted === text) return true
    if (wanted === '*') return false
    const pattern = compilePattern(wanted)
    return pattern.ok && pattern.value.matches(text)
  })
}

function readPath(record: TokenRecord, path: string): unknown {
  let value: unknown = record
  for (const key of path.split('.')) {
    if (!isJsonObject(value)) return undefined
    value = ownValue(value, key)
  }
  return value
}

/**
 * Returns the token's values at the given dotted paths. A nested value appears twice: in nested objects, as in the
 * original Waiter, and under its dotted path as a key, as in release 0.1.0.
 */
function showPaths(record: TokenRecord, paths: readonly string[]): JsonObject {
  const shown: Record<string, unknown> = Object.create(null)
  for (const path of paths) {
    const value = readPath(record, path)
    if (value !== undefined) Object.assign(shown, withValue(shown, path.split('.'), value), { [path]: value })
  }
  return shown
}

/**
 * Returns `parent` with a value set at a path. The maps on the path are copied, as they may belong to a stored token.
 */
function withValue(parent: unknown, [key, ...rest]: readonly string[], value: unknown): unknown {
  if (key === undefined) return value
  const map = isJsonObject(parent) ? parent : {}
  return { ...map, [key]: withValue(ownValue(map, key), rest, value) }
}

/** Returns the id of the token's service, if it does not depend on the requester or on further parameters. */
function findServiceId(token: string, record: TokenRecord, config: ServicesConfig): string | undefined {
  const isOpen = (record['run-as-user'] ?? '*') === '*' || (record['allowed-params'] ?? []).length > 0
  if (isOpen || record.deleted === true) return undefined
  const resolved = resolveVersion(record, { token, requester: undefined, config })
  return resolved.ok ? resolved.value.serviceId : undefined
}
