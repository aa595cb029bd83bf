import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { attempt } from '@waiter/base'
import type { ReadProject } from './read-project.ts'

/** Finds the files that a command line executes, or gives to a shell. Other interpreters accept any line ends. */
const SCRIPTS = /(?:^|[;&|]|\b(?:exec|sh|bash) )(?=\s*([\w./-]+))/g

/** Returns advice if a failed command runs a script of the folder whose lines end with CRLF. */
export function explainWindowsLineEnds(
  command: string,
  { directory, chosen }: Pick<ReadProject, 'directory' | 'chosen'>,
): string | undefined {
  const script = [...command.matchAll(SCRIPTS)]
    .map(([, path = '']) => posix.normalize(path))
    .find(path => chosen.files.has(path) && endsFirstLineWithCrlf(join(directory, path)))
  if (script === undefined) return undefined
  return (
    `The script ${script} has Windows line ends (CRLF), so Linux misreads its lines. Save it with LF. ` +
    `To keep Git from converting it, write in .gitattributes: ${script} eol=lf`
  )
}

function endsFirstLineWithCrlf(file: string): boolean {
  // The file may have gone since the upload, and the failure has been reported without this advice.
  return /^[^\n\0]*\r\n/.test(attempt(() => readFileSync(file, 'latin1')) ?? '')
}
