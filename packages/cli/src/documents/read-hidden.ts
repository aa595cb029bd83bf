import { cliError } from '../errors.ts'
import type { Io } from '../io.ts'

/**
 * Reads a confidential text from the terminal or from standard input. The line break after a single line is dropped,
 * because `echo` adds one. Other text is kept exactly.
 *
 * @param what names the text after "the", such as `value of API_KEY`
 */
export async function readHidden(io: Io, what: string, bytesMax: number): Promise<string> {
  if (io.isInteractive) {
    const typed = await io.askHidden(`${what.replace(/^./, first => first.toUpperCase())} (one line, not shown):`)
    if (typed === undefined) throw cliError('notDone', 'No value was given. Nothing was changed.')
    return typed
  }
  try {
    const bytes = await io.readStdin(bytesMax + '\r\n'.length)
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes).replace(/^([^\n]*?)\r?\n$/, '$1')
  } catch (error) {
    const reason =
      error instanceof TypeError
        ? 'it is not UTF-8 text. Encode it, for example with base64'
        : `a secret may have ${bytesMax} bytes at most`
    throw cliError('document', `cannot read the ${what} from standard input: ${reason}.`)
  }
}
