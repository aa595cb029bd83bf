import { isDeepStrictEqual } from 'node:util'
import { printableLine } from '@waiter/base'
import { isJsonObject, type JsonObject, ownValue } from '@waiter/services'

/** One difference between two documents, at a value that is not a map. */
export interface Change {
  readonly op: 'add' | 'remove' | 'change'
  readonly path: readonly string[]
  readonly from?: unknown
  readonly to?: unknown
}

/** Keys whose lists are compared as sets, ignoring order. */
const SETS: ReadonlySet<string> = new Set(['allowed-params'])
/** Longer values are truncated. */
const VALUE_CHARS_MAX = 160
/** Values under these keys are hidden, because they may be secrets and diffs often end up in logs. */
const HIDDEN_BELOW: ReadonlySet<string> = new Set(['env'])

/** Lists all differences, sorted by path. Maps are compared key by key, and other values as a whole. */
export function computeChanges(from: JsonObject, to: JsonObject): Change[] {
  const changes: Change[] = []
  collect(from, to, [], changes)
  return changes
}

function collect(from: JsonObject, to: JsonObject, path: readonly string[], changes: Change[]): void {
  for (const key of [...new Set([...Object.keys(from), ...Object.keys(to)])].sort()) {
    const here = [...path, key]
    const [old, now] = [ownValue(from, key), ownValue(to, key)].map(value => normalise(here, value))
    if (isJsonObject(old) && isJsonObject(now)) collect(old, now, here, changes)
    else if (old === undefined && isJsonObject(now) && Object.keys(now).length > 0) collect({}, now, here, changes)
    else if (now === undefined && isJsonObject(old) && Object.keys(old).length > 0) collect(old, {}, here, changes)
    else if (old === undefined) changes.push({ op: 'add', path: here, to: now })
    else if (now === undefined) changes.push({ op: 'remove', path: here, from: old })
    else if (!isDeepStrictEqual(old, now)) changes.push({ op: 'change', path: here, from: old, to: now })
  }
}

/** Masks values that may be secrets. */
export function hideValues(change: Change): Change {
  return isHidden(change) ? { op: change.op, path: change.path } : change
}

/** Formats a change, such as `~ cpus: 0.1 → 0.2`. */
export function renderChange(change: Change): string {
  const path = change.path.map(printableLine).join('.')
  if (isHidden(change)) return change.op === 'change' ? `~ ${path}: (another value)` : `${signOf(change)} ${path}`
  if (change.op === 'add') return `+ ${path}: ${renderValue(change.to)}`
  if (change.op === 'remove') return `- ${path}: ${renderValue(change.from)}`
  return `~ ${path}: ${renderValue(change.from)} → ${renderValue(change.to)}`
}

function signOf({ op }: Change): string {
  return op === 'add' ? '+' : '-'
}

function isHidden({ path }: Change): boolean {
  return HIDDEN_BELOW.has(path[0] ?? '')
}

function renderValue(value: unknown): string {
  const text = printableLine(JSON.stringify(value))
  return text.length > VALUE_CHARS_MAX ? `${text.slice(0, VALUE_CHARS_MAX)}…` : text
}

function normalise(path: readonly string[], value: unknown): unknown {
  const isSet = path.length === 1 && SETS.has(path[0] ?? '') && Array.isArray(value)
  return isSet ? [...new Set(value as unknown[])].sort() : value
}
