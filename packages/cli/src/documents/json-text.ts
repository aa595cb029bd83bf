import { syntaxHint } from '@waiter/base'
import { lineOfJsonError } from '@waiter/services'
import { cliError } from '../errors.ts'

/**
 * Parses JSON that a user wrote.
 *
 * @param hint the explanation to show if no common mistake is detected
 * @throws WaiterError that names the file and line; the message of `JSON.parse` is not used, because it quotes the
 * input
 */
export async function parseJsonText(
  { name, text }: { readonly name: string; readonly text: string },
  kind: 'config' | 'document',
  hint: string,
): Promise<unknown> {
  try {
    return JSON.parse(text)
  } catch (error) {
    if (text.trim() === '') throw cliError(kind, `${name}: not valid JSON (it is empty)`)
    const known = findCommonMistake(text)
    const line = lineOfJsonError(error) ?? known?.line ?? (await findYamlProblem(text))
    throw cliError(kind, `${name}${line === undefined ? '' : `:${line}`}: not valid JSON (${known?.hint ?? hint})`)
  }
}

function findCommonMistake(text: string): { readonly line: number; readonly hint: string } | undefined {
  const withoutStrings = text.replaceAll(/"[^"\\\n]*(?:\\.[^"\\\n]*)*"?/g, '""')
  const comma = withoutStrings.search(/,\s*[\]}]/)
  for (const [index, line] of withoutStrings.split('\n').entries()) {
    const word = /\b(?:NaN|Infinity|None|True|False)\b/.exec(line)?.[0]
    const hint = syntaxHint(line) ?? (word && line.includes('"":') ? `JSON has no ${word}` : undefined)
    if (hint !== undefined) return { line: index + 1, hint }
  }
  if (comma < 0) return undefined
  return {
    line: withoutStrings.slice(0, comma).split('\n').length,
    hint: 'remove the comma before the closing bracket',
  }
}

/**
 * Finds the position of a JSON syntax error with the YAML parser. This works because most invalid JSON is also invalid
 * YAML.
 */
async function findYamlProblem(text: string): Promise<number | undefined> {
  const { LineCounter, parseDocument } = await import('yaml')
  const lines = new LineCounter()
  const [problem] = parseDocument(text, { lineCounter: lines, prettyErrors: false, logLevel: 'silent' }).errors
  return problem === undefined ? undefined : lines.linePos(problem.pos[0]).line
}
