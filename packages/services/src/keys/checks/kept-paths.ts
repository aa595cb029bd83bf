// The key `keep` names the paths whose files live in the data directory.
import { utf8Length } from '@waiter/base'
import { TEXT_LIST_SCHEMA, type TypedCheck, withSchema } from '../../values/value-checks.ts'

/** The entry of `keep` that stands for the home directory of a process. */
export const KEPT_HOME = 'HOME'
/** The folder in a data directory that has a directory for each kept path. That directory exists once it is complete. */
export const KEPT_FOLDER = '.kept'
/** The path at which a container gets the data directory. */
export const CONTAINER_DATA_PATH = '/waiter/data'

export const KEPT_PATHS_MAX = 20
/** A path becomes the name of a directory, and of an entry in a plain tar header. */
const PATH_BYTES_MAX = 99
const RESERVED = /^(?:\/(?:proc|sys|dev|waiter)|\.waiter[^/]*|HOME)(?:\/|$)/
/** An engine splits the description of a mount at these characters. */
const SPLITS_MOUNT = /^\/.*[:,]/s
const DATA_VARIABLE = /\$(?:WAITER_DATA\b|\{WAITER_DATA\})/g

export const checkKeep: TypedCheck<readonly string[]> = withSchema(TEXT_LIST_SCHEMA, (value, name) => {
  if (!Array.isArray(value) || value.length > KEPT_PATHS_MAX || !value.every(one => typeof one === 'string'))
    return `${name} must be a list of at most ${KEPT_PATHS_MAX} paths, such as [HOME, uploads].`
  const wrong = value.find(path => !isKeepable(path))
  if (wrong !== undefined)
    return (
      `${name} cannot have ${JSON.stringify(wrong.slice(0, PATH_BYTES_MAX))}. Write HOME, a path beside the code such as var/db, ` +
      `or a directory of an image such as /data, without . or .. in it, and with at most ${PATH_BYTES_MAX} bytes.`
    )
  const twice = value.find((path, at) => value.slice(0, at).some(other => overlaps(path, other)))
  return twice === undefined ? undefined : `${name} has ${twice}, and a path that contains it or lies in it.`
})

/** Returns true if `keep` may have this entry. */
export function isKeepable(path: string): boolean {
  if (path === KEPT_HOME) return true
  const names = path.replace(/^\/|\/$/g, '').split('/')
  const isPlain = names.every(name => /^(?!\.\.?$|~$)[^\p{Cc}%$]+$/u.test(name))
  const isFree = !RESERVED.test(path) && !SPLITS_MOUNT.test(path)
  return isPlain && isFree && path.isWellFormed() && utf8Length(path) <= PATH_BYTES_MAX
}

/** Returns true if the path is the entry of `keep`, or lies in it. */
export function liesIn(path: string, kept: string): boolean {
  return `${withoutSlash(path)}/`.startsWith(`${withoutSlash(kept)}/`)
}

export function overlaps(a: string, b: string): boolean {
  return liesIn(a, b) || liesIn(b, a)
}

export function withoutSlash(path: string): string {
  return path.replace(/\/$/, '')
}

/** Returns true if a kept path that does not exist yet becomes a directory. A name with an extension does not. */
export function beginsAsDirectory(path: string): boolean {
  return !/[^/.][^/]*\.\w+$/.test(path)
}

/** Returns the name under which a path is stored. No path has a `%` of its own, so the name can be read back. */
export function nameKept(path: string): string {
  return withoutSlash(path).replaceAll('/', '%')
}

/** Returns those of the variables that name `$WAITER_DATA`, with the path in its place. */
export function expandDataVariable(env: Readonly<Record<string, string>>, path: string): Record<string, string> {
  const expanded = Object.entries(env).map(([name, value]) => [name, value.replace(DATA_VARIABLE, () => path)] as const)
  return Object.fromEntries(expanded.filter(([name, value]) => value !== env[name]))
}
