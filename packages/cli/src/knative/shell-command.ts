/** Matches a Kubernetes variable reference, `$(NAME)`, or the escape `$$`. */
const REFERENCE = /\$(\$|\(([-._a-zA-Z][-._a-zA-Z0-9]*)\))/g
const PLAIN = /^[\w@%+=:,./-]+$/

/**
 * Converts a container's command to a shell line that execs the program. As in Kubernetes, `$(NAME)` is a variable if
 * the container defines it, and literal text otherwise.
 */
export function toShellCommand(words: readonly string[], variables: ReadonlySet<string>): string {
  return ['exec', ...words.map(word => quoteWord(word, variables))].join(' ')
}

function quoteWord(word: string, variables: ReadonlySet<string>): string {
  let quoted = ''
  let text = ''
  let end = 0
  const flush = (): void => {
    if (text !== '') quoted += quote(text)
    text = ''
  }
  for (const match of word.matchAll(REFERENCE)) {
    const [whole, kind, name = ''] = match
    text += word.slice(end, match.index)
    end = match.index + whole.length
    if (kind === '$') text += '$'
    else if (variables.has(name)) {
      flush()
      quoted += `"$${name}"`
    } else text += whole
  }
  text += word.slice(end)
  flush()
  return quoted === '' ? "''" : quoted
}

function quote(text: string): string {
  return PLAIN.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`
}
