import type { HereDocument } from './lines.ts'
import type { Step } from './read.ts'
import { parseList, Refusal, show, splitPath } from './words.ts'
import { PREPARED, renderCopy, renderFile, renderScript, type Writing } from './writing.ts'

/** A source of `ADD` that is no URL, and that the engine's own expansion leaves as it is. */
const LOCAL_SOURCE = /^[^:$"'`\\]*$/
const WILDCARD = /[*?[]/
const OCTAL_MODE = /^[0-7]{1,5}$/
const SYMBOLIC_MODE = /^[ugoa]*[-+=][-+=,ugoarwxXst]*$/

/** Writes `COPY` or `ADD` so that the engine does what BuildKit would. */
export function rewriteCopy(step: Step, writing: Writing): readonly string[] {
  const { scope } = writing
  const { keyword, rest, documents, chown } = step
  const words = parseList(rest) ?? rest.replaceAll(/(?<=^|\s)(<<-?)\s+/g, '$1').split(/\s+/)
  if (words.length < 2) throw new Refusal(`${keyword} needs a source and a target.`)
  const written = words.slice(0, -1).filter(word => documents.length === 0 || !word.startsWith('<<'))
  const all = written.map(word => {
    const path = scope.expand(word)
    if (keyword === 'ADD') requireLocal(path)
    const matches = step.from === undefined && WILDCARD.test(path) ? writing.countMatches(path) : undefined
    return { word: keyword === 'ADD' ? path : word, path, matches }
  })
  // BuildKit skips a pattern without a match, and takes the target of several files for a folder.
  const sources = all.filter(({ matches }) => matches !== 0)
  const count = sources.reduce((sum, { matches = 1 }) => sum + matches, documents.length)
  const last = words.at(-1)!
  const target = !last.endsWith('/') && (count > 1 || /(?:^|\/)\.$/.test(last)) ? `${last}/` : last
  const chmod = readMode(step, writing)
  const from = step.from === undefined ? undefined : writing.nameOf(step.from)
  const lines = documents.map(document => {
    const { name, helper } = prepareDocument(document, chmod ?? '644', writing)
    return renderCopy('COPY', { from: helper, chown }, [scope.protect(`${PREPARED}/${name}`), target])
  })
  if (sources.length === 0) return lines
  if (chmod === undefined || (writing.engine === 'podman' && OCTAL_MODE.test(chmod)))
    return [...lines, renderCopy(keyword, { from, chown, chmod }, [...sources.map(({ word }) => word), target])]
  const paths = sources.map(({ path }) => scope.protect(path))
  const [into, prepared] = choosePlace(paths, scope.expand(target))
  const helper = writing.addHelper([
    renderCopy(keyword, { from }, [...paths, into]),
    renderScript(`chmod -R -- "$1" ${PREPARED}`, chmod),
  ])
  return [...lines, renderCopy('COPY', { from: helper, chown }, [prepared, target])]
}

function requireLocal(path: string): void {
  if (LOCAL_SOURCE.test(path)) return
  throw new Refusal(
    "ADD takes only plain paths in the folder, because the engine would fetch a URL on the host's network. Download with RUN, or use COPY.",
  )
}

function readMode({ chmod }: Step, { scope }: Writing): string | undefined {
  const mode = scope.expand(chmod ?? '')
  if (mode === '') return undefined
  if (OCTAL_MODE.test(mode) || SYMBOLIC_MODE.test(mode)) return mode
  throw new Refusal(`${show(mode)} is not a mode. Write one such as --chmod=755 or --chmod=u+x.`)
}

function prepareDocument(document: HereDocument, mode: string, writing: Writing): { name: string; helper: string } {
  const name = splitPath(document.name).at(-1) ?? ''
  const content = document.isLiteral ? document.content : writing.scope.expand(document.content, true)
  return { name, helper: writing.addHelper([renderFile(name, content, mode)]) }
}

/** Returns where the helper stage puts the sources, and the path that then gives the same result as they would. */
function choosePlace(paths: readonly string[], target: string): readonly [string, string] {
  const [first = ''] = paths
  if (target.endsWith('/')) return [`${PREPARED}/`, `${PREPARED}/`]
  if (WILDCARD.test(first)) return [`${PREPARED}/`, `${PREPARED}/*`]
  // One file keeps its name, because the target may be a folder that exists.
  const place = `${PREPARED}/${splitPath(first).at(-1) ?? ''}`
  return [place, place]
}
