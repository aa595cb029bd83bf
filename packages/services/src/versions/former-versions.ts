import type { Millis } from '@waiter/base'
import type { Descriptor } from '../request/descriptor.ts'
import { type ResolveInput, resolveDescriptor } from '../request/resolve-descriptor.ts'
import { type PreviousToken, previousOf, type SourceToken, type TokenRecord } from '../tokens/token.ts'
import { tokenEtag } from '../tokens/token-etag.ts'

/** An earlier resolution of a request's tokens, from before one of their changes. */
export interface FormerVersion {
  readonly descriptor: Descriptor
  /** The token version whose arrival ended this one. */
  readonly supersededBy: SourceToken & { readonly atMs: Millis }
}

/** The limit on steps back in time. Each token's history is bounded, but a request may name several tokens. */
const STEPS_MAX = 16

/**
 * Walks back in time: each step takes back the newest change of any token that took part, and resolves the request
 * again. Versions that do not resolve any more, and times at which a token was deleted, are skipped.
 *
 * @param latest what the request resolves to now
 * @param input what it was resolved from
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
      // A former version that an administrator brought may lack system metadata; only its description matters here.
      findToken: name => (records.get(name) ?? input.findToken(name)) as TokenRecord | undefined,
    })
    if (resolved.ok) yield { descriptor: resolved.value, supersededBy }
  }
}

/** When any of the descriptor's tokens was written last; undefined when it comes from no token. */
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
