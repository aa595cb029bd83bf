/** A command of a document, with the output that the document shows. */
export interface Example {
  readonly command: string
  readonly output: readonly string[]
}

/** Reads the commands of all console blocks. Each one begins with `$ `, and its output follows it. */
export function readExamples(markdown: string): Example[] {
  const examples: Example[] = []
  for (const [, block] of markdown.matchAll(/```console\n(.*?)```/gs)) {
    for (const text of (block as string).split(/^\$ /m).slice(1)) {
      const lines = text.trimEnd().split('\n')
      let length = 1
      while (length < lines.length && isUnfinished(lines.slice(0, length).join('\n'))) length += 1
      examples.push({ command: lines.slice(0, length).join('\n'), output: lines.slice(length) })
    }
  }
  return examples
}

/** A command continues after a backslash, inside single quotes, and until the end of a here-document. */
function isUnfinished(command: string): boolean {
  if (command.includes("<<'END'")) return !command.endsWith('\nEND')
  return command.endsWith('\\') || (command.split("'").length - 1) % 2 === 1
}

/**
 * Returns the documented lines that were not printed in the documented order. A line with only `…` is skipped,
 * and one that ends with ` …` matches by its beginning.
 *
 * @param mask replaces the parts of a line that may differ; by default, all numbers
 */
export function missingLines(documented: readonly string[], printed: string, mask = maskNumbers): string[] {
  const normalise = (line: string): string => mask(line.trim().replace(/ +/g, ' '))
  const lines = printed.split('\n').map(normalise)
  let at = 0
  return documented.filter(line => {
    if (line.trim() === '…') return false
    const wanted = normalise(line)
    const matches = (other: string) =>
      wanted.endsWith(' …') ? other.startsWith(wanted.slice(0, -2)) : other === wanted
    const found = lines.findIndex((other, index) => index >= at && matches(other))
    if (found < 0) return true
    at = found + 1
    return false
  })
}

/** Replaces each number with `N`. */
function maskNumbers(line: string): string {
  return line.replace(/\d+(?:\.\d+)?/g, 'N')
}
