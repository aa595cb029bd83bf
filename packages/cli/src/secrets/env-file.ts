import { parseEnv } from 'node:util'
import { isEnvName, isReservedSecretName } from '@waiter/services'
import { cliError } from '../errors.ts'

/** The variables of a `.env` file. */
export interface EnvFile {
  readonly variables: readonly { readonly name: string; readonly value: string }[]
  /** A sentence for each part of the file that is left out. None contains a value. */
  readonly warnings: readonly string[]
}

/**
 * Parses a `.env` file as `node --env-file` does. Node skips what it cannot read, so this reports such lines.
 *
 * @param source the name of the file, for messages
 * @throws WaiterError if a name is invalid, or if there is no variable
 */
export function parseEnvFile(text: string, source: string): EnvFile {
  const lines = text.split(/\r?\n/)
  const all = Object.entries(parseEnv(lines.join('\n'))).map(([name, value = '']) => ({ name, value }))
  const invalid = all.find(({ name }) => !isEnvName(name))
  if (invalid !== undefined) {
    const line = lines.findIndex(one => one.includes(invalid.name.split('\n')[0] ?? '')) + 1
    throw cliError('document', `${source}, line ${line}: this is not NAME=value. Nothing was changed.`)
  }
  const isSkipped = (line: string): boolean =>
    /^\s*[^\s#]/.test(line) && !line.includes('=') && !all.some(({ value }) => value.includes(textOf(line)))
  const warnings = lines.flatMap((line, index) =>
    isSkipped(line) ? [`Left out line ${index + 1} of ${source}, which is not NAME=value.`] : [],
  )
  const reserved = all.map(({ name }) => name).filter(isReservedSecretName)
  if (reserved.length > 0) warnings.push(`Left out what Waiter sets itself: ${reserved.join(', ')}.`)
  const variables = all.filter(({ name }) => !reserved.includes(name))
  if (variables.length > 0) return { variables, warnings }
  throw cliError(
    'document',
    [`${source} has no variable to import. Write lines like NAME=value.`, ...warnings].join('\n'),
  )
}

/** Returns a line up to the first quote, which may end a value of several lines. */
function textOf(line: string): string {
  return line.trim().replace(/["'`].*/, '')
}
