import { join } from 'node:path'
import { FILE_BYTES_MAX, readTextFile } from '../documents/read-text.ts'
import type { Io } from '../io.ts'
import type { Credentials } from './cluster.ts'

/**
 * Matches one item of a `.netrc` file: a macro up to its empty line, a comment, a keyword with its value, or a stray
 * word.
 */
const ITEM =
  /macdef\s.*?(?:\n\n|$)|#[^\n]*|(default)(?!\S)|(machine|login|user|account|password)\s+(?:"((?:[^"\\]|\\.)*)"|(\S+))|\S+/gs

/**
 * Finds the login for a URL's host in `~/.netrc`. The `default` entry is ignored, as its password is not meant for
 * Waiter.
 */
export function findNetrcLogin(
  io: Pick<Io, 'environment' | 'homeDirectory' | 'err'>,
  url: string,
): Credentials | undefined {
  const file = io.environment['NETRC'] || join(io.homeDirectory, '.netrc')
  const host = new URL(url).hostname
  try {
    const entry = parseEntries(readTextFile(file, FILE_BYTES_MAX)).find(
      one => one.get('machine')?.toLowerCase() === host,
    )
    const user = entry?.get('login') ?? entry?.get('user') ?? entry?.get('account')
    return user === undefined ? undefined : { kind: 'basic', user, pass: entry?.get('password') ?? '' }
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException
    // Do not warn if `.netrc` is missing or inaccessible, because service accounts often have no home directory, or use
    // another user's.
    if (!['ENOENT', 'ENOTDIR', 'EACCES'].includes(code)) io.err(`waiter: ignoring ${file}: ${message}`)
    return undefined
  }
}

function parseEntries(text: string): readonly ReadonlyMap<string, string>[] {
  const entries: Map<string, string>[] = []
  for (const [, fallback, keyword, quoted, bare] of text.matchAll(ITEM)) {
    if (fallback !== undefined || keyword === 'machine') entries.push(new Map())
    const entry = entries.at(-1)
    // Keep the first value of a repeated keyword. In a malformed file, a keyword without a value consumes the next
    // `machine`, and the next host's login would otherwise overwrite this one.
    if (keyword !== undefined && entry?.has(keyword) === false)
      entry.set(keyword, (quoted ?? bare ?? '').replaceAll(/\\(.)/g, '$1'))
  }
  return entries
}
