import { readFileSync } from 'node:fs'

/** One line without comments and needless spaces: a `cmd` may have 1,200 characters. */
const PROGRAM = readFileSync(new URL('backend.pl', import.meta.url), 'utf8')
  .replaceAll(/^#.*|\n */gm, '')
  .replaceAll(/(?<=,) | (?==)|(?<==) /g, '')

/** The command that runs `backend.pl` with these variables. It needs no file, so it also runs in a container. */
export function backendCommand(variables: Readonly<Record<string, string>> = {}): string {
  const assignments = Object.entries(variables).map(([name, value]) => `export ${name}=${value};`)
  return `${assignments.join('')}exec perl -e '${PROGRAM}'`
}
