import type { JsonObject } from '../../values/json.ts'
import { listKeptPaths } from './automatic-keys.ts'
import { KEPT_HOME } from './kept-paths.ts'

const KEY = 'fixed-directory'
/** The field in an instance's `extra` that names the services which ran in the fixed directory when it started with links. */
export const AWAITS_DIRECTORY_FIELD = 'awaits-directory'

type Keys = { readonly [key in typeof KEY | 'keep' | 'release' | 'image']?: unknown }

export function usesFixedDirectory(keys: Keys): boolean {
  return keys[KEY] === true && admitsFixedDirectory(keys)
}

/**
 * Gives a version with kept paths beside its code a fixed directory, unless its owner has decided.
 *
 * @param startPaths those that only starts write. They are not worth a pause, which a single instance has anyway.
 */
export function withFixedDirectory<Body extends JsonObject>(body: Body, startPaths: readonly string[] = []): Body {
  const spared = body['single-instance'] === true ? [] : startPaths
  const keep = listKeptPaths(body).filter(path => !spared.includes(path))
  if (body[KEY] !== undefined || !admitsFixedDirectory({ ...body, keep })) return body
  return { ...body, [KEY]: true, 'automatic-keys': { ...Object(body['automatic-keys']), [KEY]: true } }
}

export function listAwaitedServices(extra: Readonly<Record<string, unknown>>): readonly string[] {
  const ids = extra[AWAITS_DIRECTORY_FIELD]
  return typeof ids === 'string' ? ids.split(' ') : []
}

/** The keys need not have been validated. */
function admitsFixedDirectory({ keep, release, image }: Keys): boolean {
  const keepsBesideCode = Array.isArray(keep) && keep.some(path => path !== KEPT_HOME)
  return keepsBesideCode && release !== undefined && image === undefined
}
