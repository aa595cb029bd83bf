// Routers note the requests that name a version, so that its owner sees when it can go.
import { attempt, type Millis } from '@waiter/base'
import { type Tag, type TokenRecord, tagsOf } from '../model/token.ts'

/** The limits of one token's record. `uses` has room for two entries of each tag, which are kept first. */
export const USE_LIMITS = { uses: 30, callers: 5, textChars: 100 } as const
/** A router stores a request at the latest after this time. */
export const USE_DELAY_MS = 300_000

/** Any client chooses the agent, and a client behind a trusted proxy may choose the address. */
export interface Caller {
  /** Empty without a login. */
  readonly user: string
  readonly address: string
  readonly agent: string
  /** The time of the caller's last request. */
  readonly atMs: Millis
}

/** The requests that have reached one version by one tag. Those without `tag` have named its id or its label. */
export interface NamedUse {
  readonly id: string
  readonly tag?: string | undefined
  /** Newest first, and never empty. */
  readonly callers: readonly Caller[]
}

/** For how long leaders have seen no request to a tag. Time in which Waiter did not run is not part of that. */
export interface QuietTag {
  readonly name: string
  /** The tag's last change or request. The count is void if there is a later one. */
  readonly sinceMs: Millis
  readonly quietMs: Millis
}

export interface UseRecord {
  readonly owner: string
  readonly uses: readonly NamedUse[]
  readonly quiet?: readonly QuietTag[] | undefined
}

/** Parses a token's record. That of another owner counts as empty, and so does a damaged one. */
export function readUseRecord(text: string | undefined, owner: string): UseRecord {
  return findUseRecord(text, owner) ?? { owner, uses: [] }
}

/** Returns undefined unless the text is an intact record of this owner. */
export function findUseRecord(text: string | undefined, owner: string | undefined): UseRecord | undefined {
  return attempt(() => {
    const stored = JSON.parse(text ?? '{}') as UseRecord
    return stored.owner === owner && stored.uses.every(({ callers }) => callers.length > 0) ? stored : undefined
  })
}

/** Adds a router's notes. Adding them again, or in another order, gives the same result. */
export function addUses(stored: UseRecord, notes: readonly NamedUse[], record: TokenRecord): UseRecord {
  const merged = new Map<string, NamedUse>()
  for (const { id, tag, callers } of [...stored.uses, ...notes]) {
    const key = `${id} ${tag ?? ''}`
    const all = [...(merged.get(key)?.callers ?? []), ...callers]
    merged.set(key, { id, ...(tag !== undefined && { tag }), callers: newestCallers(all) })
  }
  // A tag would expire too early if it lost its last request.
  const rank = (use: NamedUse): number => Number(tagsOf(record).some(tag => tag.id === use.id && isOfTag(use, tag)))
  const uses = [...merged.values()].sort((a, b) => rank(b) - rank(a) || b.callers[0]!.atMs - a.callers[0]!.atMs)
  return { ...stored, uses: uses.slice(0, USE_LIMITS.uses) }
}

/** Lists the recent callers of a version, newest first. */
export function callersOfVersion({ uses }: UseRecord, id: string): readonly Caller[] {
  return newestCallers(uses.flatMap(use => (use.id === id ? use.callers : [])))
}

/** Lists the recent callers that depend on a tag, newest first. */
export function callersOfTag({ uses }: UseRecord, tag: Tag): readonly Caller[] {
  return newestCallers(uses.flatMap(use => (isOfTag(use, tag) ? use.callers : [])))
}

export function isSameCaller(one: Omit<Caller, 'atMs'>, other: Omit<Caller, 'atMs'>): boolean {
  return one.address === other.address && one.user === other.user && one.agent === other.agent
}

/** A caller of the id or the label depends on the tag too, because that keeps the version and opens it. */
function isOfTag(use: NamedUse, { name, id }: Tag): boolean {
  return use.tag === undefined ? use.id === id : use.tag === name
}

function newestCallers(callers: readonly Caller[]): readonly Caller[] {
  const sorted = callers.toSorted((a, b) => b.atMs - a.atMs)
  const isNewest = (caller: Caller, index: number): boolean =>
    sorted.findIndex(other => isSameCaller(caller, other)) === index
  return sorted.filter(isNewest).slice(0, USE_LIMITS.callers)
}
