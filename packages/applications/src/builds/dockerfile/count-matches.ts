import { splitPath } from './words.ts'

/** Each pattern is compared with all paths, so later ones are left to the engine. */
const PATTERNS_MAX = 100

/**
 * Returns a function that counts the paths which a source of `COPY` matches. It knows only patterns with one `*` in
 * their last part, which are the usual ones.
 */
export function createMatchCounter(paths: readonly string[]): (pattern: string) => number | undefined {
  let asked = 0
  return pattern => {
    const [, start, end] = /^([^*?[\\]*)\*([^*?[\\/]*)$/.exec(splitPath(pattern).join('/')) ?? []
    if (start === undefined || end === undefined || ++asked > PATTERNS_MAX) return undefined
    const folder = start.slice(0, start.lastIndexOf('/') + 1)
    const inFolder = paths.filter(path => path.startsWith(folder))
    // The folder may be a link, which only the engine follows.
    if (inFolder.length === 0 && paths.some(path => folder.startsWith(`${path}/`))) return undefined
    const names = new Set(inFolder.map(path => folder + path.slice(folder.length).split('/', 1)[0]))
    return [...names].filter(name => name.startsWith(start) && name.slice(start.length).endsWith(end)).length
  }
}
