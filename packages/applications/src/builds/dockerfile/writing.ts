import type { Source } from './read.ts'
import type { Scope } from './scope.ts'
import { renderList } from './words.ts'

/** What the rewriting of one instruction can use. */
export interface Writing {
  readonly scope: Scope
  readonly engine: 'docker' | 'podman'
  /** Returns the engine's name of a stage or an image. */
  nameOf(source: Source): string
  /** Adds a stage that runs these lines as root in an image with a shell, and returns its name. */
  addHelper(lines: readonly string[]): string
  /** Returns how many paths of the folder a pattern matches: 0, 1 or more. Undefined means that it is not known. */
  countMatches(pattern: string): number | undefined
}

/** The folder in which a helper stage prepares files. */
export const PREPARED = '/.waiter-files'

/** The values are arguments of the script, so that the shell does not read them as code. */
export function renderScript(script: string, ...values: readonly string[]): string {
  return `RUN ${renderList(['/bin/sh', '-ec', script, 'waiter', ...values])}`
}

export function renderFile(name: string, content: string, mode: string): string {
  const script = `mkdir -p ${PREPARED}; cd ${PREPARED}; printf %s "$2" > "./$1"; chmod 644 "./$1"; chmod -- "$3" "./$1"`
  return renderScript(script, name, content, mode)
}

/** @param paths the sources and the target, in which the engine will expand variables */
export function renderCopy(
  keyword: string,
  flags: Record<string, string | undefined>,
  paths: readonly string[],
): string {
  const written = Object.entries(flags).flatMap(([name, value]) => (value === undefined ? [] : [`--${name}=${value}`]))
  return [keyword, ...written, renderList(paths)].join(' ')
}
