import type { Io } from '../io.ts'

/** Matches a word of a shell: quoted parts, escaped characters and plain ones. The last quote may still be open. */
const WORD = /(?:'[^']*'?|"(?:[^"\\]|\\.)*"?|\\.?|[^\s'"\\])+/gs
const PART = /'([^']*)'?|"((?:[^"\\]|\\.)*)"?|((?:\\.?|[^'"\\])+)/gs
const ESCAPE_OR_VARIABLE = /\\(.?)|\$(\w+)|\$\{(\w+)\}/gs

/**
 * Splits a command line up to the cursor into the arguments of its command. The last one is being typed, and may be
 * empty. Quotes, exported variables and `~` are resolved, so that `--url "$URL"` selects the right Waiter.
 */
export function splitLine(line: string, io: Pick<Io, 'environment' | 'homeDirectory'>): readonly string[] {
  const expand = (text: string): string =>
    text.replace(ESCAPE_OR_VARIABLE, (_, escaped, name, braced) => escaped ?? io.environment[name ?? braced] ?? '')
  const matches = [...line.matchAll(WORD)]
  const words = matches.map(([word]) => {
    const text = word.replace(PART, (_, single, double, plain) => single ?? expand(double ?? plain))
    return word.startsWith('~/') ? io.homeDirectory + text.slice(1) : text
  })
  const last = matches.at(-1)
  if (last === undefined || last.index + last[0].length < line.length) words.push('')
  // Assignments may precede the name of the command.
  return words.slice(words.findIndex(word => !/^\w+=/.test(word)) + 1)
}
