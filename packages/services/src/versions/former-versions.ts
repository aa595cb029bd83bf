import type { Millis } from '@waiter/base'
import { type PreviousToken, previousOf, type SourceToken, type TokenRecord } from '../model/token.ts'
import type { Descriptor } from '../request/descriptor.ts'
import { type ResolveInput, resolveDescriptor } from '../request/resolve-descriptor.ts'
import { tokenEtag } from '../tokens/token-etag.ts'

/** The service that a request would have reached before one of its tokens was changed. */
export interface FormerVersion {
  readonly descriptor: Descriptor
  /** The token version that replaced this one. */
  readonly supersededBy: SourceToken & { readonly atMs: Millis }
}

/**
 * The most token changes that are undone to find a request's former versions. Each token's history is bounded, but a
 * request may name several tokens.
 */
const STEPS_MAX = 16

/**
 * Yields a request's former versions, newest first. Each step undoes the newest change of any of its tokens and
 * resolves the request again. Versions that no longer resolve, and periods in which a token was deleted, are skipped.
 *
 * @param latest the request's current descriptor
 * @param input the input from which `latest` was resolved
 */
export function* formerVersions(latest: Descriptor, input: ResolveInput): Generator<FormerVersion, void, undefined> {
  const records = new Map<string, TokenRecord | PreviousToken>(
    latest.discovery.records.map(({ token, record }) => [token, record]),
  )
  for (let step = 0; step < STEPS_MAX; step++) {
    const newest = findNewestChange(records)
    if (newest === undefined) return
    const [token, record, previous] = newest
    records.set(token, previous)
    const supersededBy = { token, version: tokenEtag(record), atMs: record['last-update-time'] ?? 0 }
    const resolved = resolveDescriptor({
      ...input,
      // The cast is safe: a former version that an administrator imported may lack system metadata, but only its
      // service description is used here.
      findToken: name => (records.get(name) ?? input.findToken(name)) as TokenRecord | undefined,
    })
    if (resolved.ok) yield { descriptor: resolved.value, supersededBy }
  }
}

/** Returns the time of the latest write to any of the descriptor's tokens, or undefined if it has no tokens. */
export function latestUpdateMs({ discovery }: Descriptor): Millis | undefined {
  const times = discovery.records.map(({ record }) => record['last-update-time'])
  return times.length === 0 ? undefined : Math.max(...times)
}

type Change = readonly [token: string, record: TokenRecord | PreviousToken, previous: PreviousToken]

function findNewestChange(records: ReadonlyMap<string, TokenRecord | PreviousToken>): Change | undefined {
  let newest: Change | undefined
  for (const [token, record] of records) {
    const previous = previousOf(record)
    if (previous === undefined) continue
    if (newest === undefined || (record['last-update-time'] ?? 0) > (newest[1]['last-update-time'] ?? 0))
      newest = [token, record, previous]
  }
  return newest
}
