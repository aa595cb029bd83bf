import { lineOfJsonError } from '@waiter/services'
import { cliError } from '../errors.ts'

/**
 * Reads JSON that a user wrote.
 *
 * @param hint what may be wrong
 * @throws WaiterError naming file and line; `JSON.parse`'s own message would repeat a piece of the text
 */
export async function parseJsonText(
  { name, text }: { readonly name: string; readonly text: string },
  kind: 'config' | 'document',
  hint: string,
): Promise<unknown> {
  try {
    return JSON.parse(text)
  } catch (error) {
    const line = lineOfJsonError(error) ?? (await findYamlProblem(text))
    throw cliError(kind, `${name}${line === undefined ? '' : `:${line}`}: not valid JSON (${hint})`)
  }
}

/** Most of what is wrong in JSON is wrong in YAML, too. */
async function findYamlProblem(text: string): Promise<number | undefined> {
  const { LineCounter, parseDocument } = await import('yaml')
  const lines = new LineCounter()
  const [problem] = parseDocument(text, { lineCounter: lines, prettyErrors: false, logLevel: 'silent' }).errors
  return problem === undefined ? undefined : lines.linePos(problem.pos[0]).line
}
