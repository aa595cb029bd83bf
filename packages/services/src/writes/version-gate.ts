// The version gate: a token must not use what a member of the cluster would ignore or reject.
import type { BaseEntry } from '../keys/key-entry.ts'
import { byName, SYSTEM_KEYS, TOKEN_KEYS } from '../keys/key-table.ts'
import { findMemberLacking, lacks, type MemberRelease, WAITER_RELEASES, type WaiterRelease } from '../keys/releases.ts'
import { type JsonObject, ownValue } from '../values/json.ts'

/** A key of a token, or a part of its value, that some release lacks. */
export interface Novelty {
  readonly key: string
  /** Names the key or the part in a message. */
  readonly name: string
  readonly since: WaiterRelease
  /** What a node of an earlier release does with it. */
  readonly effect: 'ignore' | 'reject'
}

const ALL_KEYS = [...TOKEN_KEYS, ...SYSTEM_KEYS].sort(byName)
/** A write that uses none of these keys need not ask for the members of the cluster. */
const LATER_KEYS = ALL_KEYS.filter(({ since }) => lacks(WAITER_RELEASES[0], since))
const KEYS_WITH_PARTS = ALL_KEYS.filter(({ listLaterParts }) => listLaterParts !== undefined)

/** Lists the keys of a token that are in effect, and that nodes of some release would ignore. */
export function listLaterKeys(token: JsonObject | undefined): readonly Novelty[] {
  if (token === undefined || token['deleted'] === true) return []
  return LATER_KEYS.filter(key => mustBeKnown(key, ownValue(token, key.name))).map(({ name, since }) => ({
    key: name,
    name,
    since,
    effect: 'ignore',
  }))
}

/** Lists what a write brings into a token, and nodes of some release lack. The body need not be valid. */
export function listNovelties(body: JsonObject, stored: JsonObject | undefined): readonly Novelty[] {
  const listAll = (token: JsonObject | undefined): Novelty[] => [...listLaterKeys(token), ...listLaterParts(token)]
  const present = new Set(listAll(stored).map(({ name }) => name))
  return listAll(body).filter(({ name }) => !present.has(name))
}

/** Returns those of the novelties that a member lacks, each with the first such member. */
export function findUnknown<One extends Pick<Novelty, 'since'>>(
  novelties: readonly One[],
  members: readonly MemberRelease[],
): readonly (One & { readonly member: MemberRelease })[] {
  return novelties.flatMap(novelty => {
    const member = findMemberLacking(members, novelty.since)
    return member === undefined ? [] : [{ ...novelty, member }]
  })
}

export function explainUnknown({ member, effect, name }: Omit<Novelty, 'key'> & { member: MemberRelease }): string {
  return `${member.nodeId} runs Waiter ${member.release}, which would ${effect} ${name}. Upgrade all hosts first.`
}

function listLaterParts(token: JsonObject = {}): readonly Novelty[] {
  return KEYS_WITH_PARTS.flatMap(({ name: key, listLaterParts: list }) =>
    (list?.(ownValue(token, key)) ?? []).map((part): Novelty => ({ key, ...part, effect: 'reject' })),
  )
}

/** By default even `false` counts. It is part of the service id, so nodes that ignored it would run a second service. */
function mustBeKnown({ mayBeIgnored }: BaseEntry, value: unknown): boolean {
  if (value === undefined || mayBeIgnored === 'any') return false
  return mayBeIgnored === undefined || (Array.isArray(value) ? value.length > 0 : Boolean(value))
}
