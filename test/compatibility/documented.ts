/** Tells which facts a release has promised in its manual. Everything else may change. */
import { readFileSync } from 'node:fs'
import { brotliDecompressSync } from 'node:zlib'
import { MANUAL } from '../support/released.ts'

const WORD = /[\w?-]+/g
/** Each pattern finds the name on which a program depends. */
const NAMES: readonly RegExp[] = [
  /^(?:call \d+: )?key (?:[^ :]*\.)?([\w?-]+)(?:\[\])*(?:$|:| =)/,
  /^header ([\w-]+)/,
  /^metric \w+ has label (\w+)/,
  /^(?:metric|# TYPE) (\w+?)(?:_bucket|_sum|_count)?\b/,
  /^\S+ (?:exports|function|member \w+\.|key (?:[^ :]*\.)?) ?(\w+)/,
]
/** A line with one word is a value, such as an id or a URL. The first two words stand for a sentence or a row. */
const LINE = /^(?:call \d+: )?(?:line \d+|last line): (\S+) +(\S+)/

/** @param openApi the release's OpenAPI document, which is a part of its manual */
export function readManual(openApi: string): (fact: string) => boolean {
  const text = `${brotliDecompressSync(readFileSync(MANUAL))}\n${openApi}`.replaceAll(/\s+/g, ' ')
  const words = new Set(text.match(WORD))
  return fact => {
    const [, first, second] = LINE.exec(fact) ?? []
    if (first !== undefined) return text.includes(`${first} ${second}`)
    const [name] = NAMES.flatMap(pattern => pattern.exec(fact)?.[1] ?? [])
    // Statuses, exit codes and what the help shows have no such name.
    return name === undefined || words.has(name)
  }
}
