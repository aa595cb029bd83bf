// A promotion deploys the code of a trial. It undoes no setting that the token has got since the trial was made.
import { md5 } from '@waiter/base'
import { listKeptPaths } from '../keys/checks/automatic-keys.ts'
import type { PreviousToken, Tag, TokenRecord } from '../model/token.ts'
import type { ReplacedValues } from '../model/version-tag.ts'
import { ACCESS_PARAMETERS, listOwnWrites, versionIdOf } from '../tokens/addressed-version.ts'
import { canonicalJson, isJsonObject, type JsonObject } from '../values/json.ts'
import { joinKeptPaths, listDroppedPaths } from './carry-kept-paths.ts'
import { MIGRATIONS_ENTRY } from './migration-under-tags.ts'
import { editableOf, KEPT_KEYS, restore } from './token-versions.ts'

/** Each entry of these maps is a setting of its own, such as `env.COLOUR`. */
const MAPS = ['env', 'metadata']
const CODE = ['release', 'image']
/** These settings start or describe the code, so they come and go with it. */
const WITH_CODE = [
  ...CODE,
  ...['version', 'cmd', 'cmd-type', 'release-cmd', 'env.PORT', `metadata.${MIGRATIONS_ENTRY}`],
  ...['deploy-commit', 'deploy-findings', 'deploy-hints', 'deploy-keys', 'deploy-plan'],
]
const HASH_CHARS = 12

type Settings = Map<string, unknown>

/** Records how a token differs from a trial that is made now. */
export function listReplaced(trial: PreviousToken, token: PreviousToken): ReplacedValues {
  const [own, present] = [settingsOf(trial), settingsOf(token)]
  const hashes = listNames(own, present).map(name => [name, hashOf(present, name)] as const)
  return Object.fromEntries(hashes.filter(([name, hash]) => hash !== hashOf(own, name)))
}

/** Returns how the token differed from a tag's trial. Returns undefined if the tag names a version that the token has had. */
export function findReplaced({ write, id, replaced }: Tag, record: TokenRecord): ReplacedValues | undefined {
  if (replaced !== undefined) return replaced
  // A trial of release 0.6.0 has no such record, but the history may still have the token of its time.
  const then = listOwnWrites(record).find(one => (one['last-update-time'] ?? 0) <= (write['last-update-time'] ?? 0))
  return then === undefined || versionIdOf(then) === id ? undefined : listReplaced(write, then)
}

/**
 * Returns the token body that makes a tagged version the latest one. It has run with the present access, which stays.
 *
 * @param replaced for a trial; without it, the version gets all its settings back
 */
export function planPromotion(write: PreviousToken, latest: TokenRecord, replaced?: ReplacedValues): JsonObject {
  const restored = restore(write, latest, new Set([...KEPT_KEYS, ...ACCESS_PARAMETERS]))
  if (replaced === undefined) return restored
  const [own, present, planned] = [settingsOf(write), settingsOf(latest), settingsOf(restored as PreviousToken)]
  const isReplaced = (name: string): boolean => Object.hasOwn(replaced, name)
  const hasChanged = (name: string): boolean =>
    hashOf(present, name) !== (isReplaced(name) ? replaced[name] : hashOf(own, name))
  const comesWithCode = (name: string): boolean =>
    WITH_CODE.includes(name) && (isReplaced(name) || CODE.some(hasChanged))
  for (const name of listNames(own, present, new Map(Object.entries(replaced)))) {
    if (!hasChanged(name) || comesWithCode(name)) continue
    if (present.has(name)) planned.set(name, present.get(name)!)
    else planned.delete(name)
  }
  // The trial's code may write to paths that only the trial keeps.
  const added = isReplaced('keep') && hasChanged('keep') ? listDroppedPaths(write, latest) : []
  if (added.length > 0) planned.set('keep', [...joinKeptPaths(listKeptPaths(latest), added)])
  return bodyOf(planned, restored)
}

function settingsOf(write: PreviousToken): Settings {
  return new Map(
    Object.entries(editableOf(write)).flatMap(([key, value]): [string, unknown][] =>
      MAPS.includes(key) && isJsonObject(value)
        ? Object.entries(value).map(([name, one]) => [`${key}.${name}`, one])
        : [[key, value]],
    ),
  )
}

/** @param restored keeps an empty map, which is a part of its version's id */
function bodyOf(settings: Settings, restored: JsonObject): JsonObject {
  const isIn = (map: string, name: string): boolean => name.startsWith(`${map}.`)
  const maps = MAPS.flatMap(map => {
    const entries = [...settings].flatMap(([name, one]) => (isIn(map, name) ? [[name.slice(map.length + 1), one]] : []))
    return entries.length > 0 || canonicalJson(restored[map] ?? null) === '{}'
      ? [[map, Object.fromEntries(entries)]]
      : []
  })
  return Object.fromEntries([...[...settings].filter(([name]) => !MAPS.some(map => isIn(map, name))), ...maps])
}

function listNames(...all: readonly Settings[]): readonly string[] {
  return [...new Set(all.flatMap(settings => [...settings.keys()]))]
}

function hashOf(settings: Settings, name: string): string {
  return md5(canonicalJson(settings.get(name) ?? null)).slice(0, HASH_CHARS)
}
