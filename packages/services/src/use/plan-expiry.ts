import { HOUR_MS, type Millis } from '@waiter/base'
import { type Tag, type TokenRecord, tagsOf } from '../model/token.ts'
import { callersOfTag, type QuietTag, USE_DELAY_MS, type UseRecord } from './use-record.ts'

/** A count is stored so often in a tag's life, and at least once an hour. A change of leader loses the time since then. */
const COUNTS_PER_LIFE = 10

export interface ExpiryInput {
  readonly record: TokenRecord
  readonly use: UseRecord
  /** For how long this leader has watched the token since the stored counts were made. */
  readonly watchedMs: Millis
  readonly wallMs: Millis
  readonly hasOpenRequests: (versionId: string) => boolean
}

export interface ExpiryPlan {
  readonly ending: readonly Tag[]
  /** The counts of the tags that stay. */
  readonly quiet: readonly QuietTag[]
  /** After how long the counts are due again. */
  readonly nextMs: Millis
}

export function expires(tag: Tag): boolean {
  return tag['expires-after-hours'] !== undefined
}

/**
 * Decides which tags have had no request for too long. Only time that a leader has watched counts, so neither an outage,
 * nor a restore, nor a jump of the clock ends a tag.
 */
export function planExpiry(input: ExpiryInput): ExpiryPlan {
  const ending: Tag[] = []
  const quiet: QuietTag[] = []
  let nextMs = HOUR_MS
  for (const tag of tagsOf(input.record).filter(expires)) {
    // A router may not have stored the last request yet.
    const lifeMs = tag['expires-after-hours']! * HOUR_MS + USE_DELAY_MS
    const stepMs = Math.min(HOUR_MS, lifeMs / COUNTS_PER_LIFE)
    // A count that is late shows that the leader's process has stood still.
    const count = countQuiet(tag, { ...input, watchedMs: Math.min(stepMs, input.watchedMs) })
    const isDue = count.quietMs >= lifeMs
    if (isDue && !input.hasOpenRequests(tag.id)) ending.push(tag)
    else {
      // The caller of a long stream needs the tag again when that ends, so the count begins anew.
      const quietMs = isDue ? 0 : count.quietMs
      quiet.push({ ...count, quietMs })
      nextMs = Math.min(nextMs, lifeMs - quietMs, stepMs)
    }
  }
  return { ending, quiet, nextMs }
}

function countQuiet(tag: Tag, { use, watchedMs, wallMs }: ExpiryInput): QuietTag {
  const { name } = tag
  const sinceMs = Math.max(tag.time, callersOfTag(use, tag)[0]?.atMs ?? 0)
  const stored = use.quiet?.find(one => one.name === name)
  if (stored === undefined) return { name, sinceMs, quietMs: 0 }
  const countedMs = (stored.sinceMs === sinceMs ? stored.quietMs : 0) + watchedMs
  return { name, sinceMs, quietMs: Math.ceil(Math.max(0, Math.min(countedMs, wallMs - sinceMs))) }
}
