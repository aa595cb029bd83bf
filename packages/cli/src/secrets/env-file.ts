import { isReservedSecretName } from '@waiter/applications'
import { isEnvName } from '@waiter/services'
import { cliError } from '../errors.ts'

/** The variables of a `.env` file. */
export interface EnvFile {
  readonly variables: readonly { readonly name: string; readonly value: string }[]
  /** A sentence that names the variables which are left out, if there are any. */
  readonly warnings: readonly string[]
}

const ASSIGNMENT = /^\s*(?:export\s+)?([^=]*?)\s*=\s*(.*)$/s
/** Matches a quoted value that ends on its first line. It may contain its own kind of quote, as JSON does. */
const QUOTED_LINE = /^(["'`])(.*?)\1(?:\s+#.*|\s*)$/s
/** Matches a quoted value of any number of lines. */
const QUOTED_LINES = /^(["'`])((?:\\.|(?!\1)[^\\])*)\1[ \t]*(?:#[^\n]*)?(?=\n|$)/s

/**
 * Parses a `.env` file. Values mean what they mean to `node --env-file`. Node's parser is not used: it silently
 * joins or cuts entries.
 *
 * @param source the name of the file, for messages
 * @throws WaiterError if a line is no assignment, a value would be cut short, or there is no variable
 */
export function parseEnvFile(text: string, source: string): EnvFile {
  const lines = text.split(/\r\n?|\n/)
  const values = new Map<string, string>()
  for (let index = 0; index < lines.length; index++) {
    const where = `${source}, line ${index + 1}`
    const refuse = (problem: string) => cliError('document', `${where}: ${problem} Nothing was changed.`)
    if (/^\s*(?:#|$)/.test(lines[index]!)) continue
    const [, name, rest = ''] = ASSIGNMENT.exec(lines[index]!) ?? []
    if (name === undefined || !isEnvName(name)) throw refuse('this is not NAME=value.')
    if (/^["'`]/.test(rest)) {
      const quoted = QUOTED_LINE.exec(rest) ?? QUOTED_LINES.exec([rest, ...lines.slice(index + 1)].join('\n'))
      if (quoted === null) throw refuse(`the value of ${name} must end with the quote with which it begins.`)
      const [whole, quote = '', content = ''] = quoted
      values.set(name, unquote(content, quote))
      index += whole.split('\n').length - 1
      continue
    }
    // The further lines of such a key would be taken for names, which are neither hidden nor encrypted.
    if (/^-----BEGIN[^-]*-----\s*$/.test(rest))
      throw refuse(`the value of ${name} has several lines. Put it in quotes.`)
    // A shell and Docker take such a # for a part of the value, and Node takes it for a comment.
    if (/^[^#]*[^\s#]#/.test(lines[index]!))
      throw refuse(`the value of ${name} would end at its #. Put the value in quotes, or a blank before the comment.`)
    values.set(name, rest.replace(/#.*/s, '').replace(/(?<![ \t])[ \t]+$/, ''))
  }
  return withoutReserved(values, source)
}

/** Decodes the text between two quotes. That kind of quote may stand within it, with or without a backslash. */
function unquote(content: string, quote: string): string {
  const text = content.replaceAll(`\\${quote}`, quote)
  return quote === '"' ? text.replaceAll('\\n', '\n') : text
}

function withoutReserved(values: ReadonlyMap<string, string>, source: string): EnvFile {
  const reserved = [...values.keys()].filter(isReservedSecretName)
  const warnings = reserved.length === 0 ? [] : [`Left out what Waiter sets itself: ${reserved.join(', ')}.`]
  const variables = [...values].filter(([name]) => !reserved.includes(name)).map(([name, value]) => ({ name, value }))
  if (variables.length > 0) return { variables, warnings }
  throw cliError(
    'document',
    [`${source} has no variable to import. Write lines like NAME=value.`, ...warnings].join('\n'),
  )
}
