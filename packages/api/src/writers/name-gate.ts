import {
  domainKey,
  formatHostEntry,
  type HostEntry,
  hostEntriesOf,
  hostKey,
  STORE_PREFIXES,
  splitVersionName,
  type TokenRecord,
} from '@waiter/services'
import type { KeyValueStore, Write } from '@waiter/store/port'

/**
 * How many token names are stored per gate. Older names can be dropped, because every router learns of a write within
 * milliseconds through its store watch.
 */
const NAMES_MAX = 8

/**
 * The gates that one write of a token uses. A gate is a store record that serializes the writes that take one host
 * name (`hostKey`), or a name or wildcard of one domain (`domainKey`). Each such write must update the record together
 * with the token. So only one succeeds at a time, and the next one finds the token even if its router's watch lags.
 */
export interface GatePlan {
  /** The gates to which the write adds the token. */
  readonly joined: readonly string[]
  /** The gates from which the write removes the token, so that unused records do not pile up. */
  readonly left: readonly string[]
  /** The gates that are only read. */
  readonly consulted: readonly string[]
  /** The host names and wildcards that the write takes, for its owner or for a new one. */
  readonly taken: readonly string[]
}

/** The parts of a request body that decide which names a write takes. They have not been validated. */
interface WantedToken {
  readonly deleted?: unknown
  readonly hosts?: unknown
  readonly owner?: unknown
}

/** Plans a write of a token. A write that keeps the owner and `hosts` uses no gate. */
export function planWriteGates(token: string, stored: TokenRecord | undefined, wanted: WantedToken): GatePlan {
  const live = stored?.deleted === true ? undefined : stored
  const [before, after] = [hostEntriesOf(live), wanted.deleted === true ? [] : hostEntriesOf(wanted)]
  const isSameOwner = live !== undefined && (wanted.owner ?? live.owner) === live.owner
  const held = new Set(isSameOwner ? before.map(formatHostEntry) : [])
  const added = after.filter(entry => !held.has(formatHostEntry(entry)))
  const kept = new Set([...gatesOfName(token), ...gatesOf(after)])
  return {
    joined: [...(isSameOwner ? [] : gatesOfName(token)), ...gatesOf(added)],
    left: gatesOf(before).filter(gate => !kept.has(gate)),
    // A new token need not be serialized with a wildcard over its name, because a token that is older keeps its name.
    consulted: live === undefined ? [domainKey(token)] : [],
    taken: [...(isSameOwner ? [] : [token]), ...added.map(({ name }) => name)],
  }
}

/** Plans the deletion of a token. */
export function planDeleteGates(token: string, stored: TokenRecord | undefined, isHardDelete: boolean): GatePlan {
  const listed = stored?.deleted === true ? [] : gatesOf(hostEntriesOf(stored))
  return { joined: [], left: isHardDelete ? [...gatesOfName(token), ...listed] : listed, consulted: [], taken: [] }
}

/** Plans a change of tags. A new tag takes an address below each of the token's names. */
export function planTagGates(token: string, stored: TokenRecord | undefined): GatePlan {
  const names = [token, ...hostEntriesOf(stored).map(({ name }) => name)]
  return { joined: names.map(hostKey), left: [], consulted: [], taken: [] }
}

function gatesOf(entries: readonly HostEntry[]): readonly string[] {
  return entries.flatMap(({ name }) => [...gatesOfName(name), domainKey(name)])
}

/** A name in the form of a version's address passes the gate of its base too, as the tag of that address would. */
function gatesOfName(name: string): readonly string[] {
  return [name, splitVersionName(name)?.base].flatMap(one => (one === undefined ? [] : hostKey(one)))
}

export interface NameGates {
  /** The other tokens that have recently passed these gates, of any owner. */
  readonly others: readonly string[]
  /** The updates of the gates, which must be written atomically with the token. */
  readonly writes: readonly Write[]
}

export async function readNameGates(store: KeyValueStore, token: string, plan: GatePlan): Promise<NameGates> {
  const others = new Set<string>()
  const read = async (gate: string): Promise<readonly Write[]> => {
    const key = STORE_PREFIXES.tokenGates + gate
    const entry = await store.get(key)
    const names = entry?.value.split(',') ?? []
    const rest = names.filter(name => name !== token)
    const writeOf = (next: readonly string[]): Write => ({
      key,
      expected: entry?.version ?? 0,
      value: next.length === 0 ? undefined : next.slice(0, NAMES_MAX).join(','),
    })
    const isJoined = plan.joined.includes(gate)
    if (!isJoined && plan.left.includes(gate)) return rest.length < names.length ? [writeOf(rest)] : []
    for (const name of rest) others.add(name)
    return isJoined ? [writeOf([token, ...rest])] : []
  }
  const writes = await Promise.all([...new Set([...plan.joined, ...plan.left, ...plan.consulted])].map(read))
  return { others: [...others], writes: writes.flat() }
}
