import type { CommandContext } from '../context.ts'
import { cliError } from '../errors.ts'
import { searchCopies } from './find.ts'
import { findAppFile, readFolderToken } from './folder-token.ts'

/** Stands for the token of the working directory. No token can have this name. */
export const THIS_FOLDER = '.'

/**
 * Returns the token that a command names, or that of the working directory if it names none.
 * @throws WaiterError if the working directory is needed, but has not been deployed
 */
export async function chooseToken(context: CommandContext, named: string | undefined): Promise<string> {
  if (named !== undefined && named !== THIS_FOLDER) return named
  const { io } = context
  const token = await readFolderToken(io)
  // Without its settings, only the name links a folder to a token. So a token that runs no folder's code is not meant.
  const isDeployed =
    findAppFile(io) !== undefined ||
    (await searchCopies(context, token)).found.some(({ stored }) => stored.body['release'] !== undefined)
  if (!isDeployed) throw cliError('usage', `name a token, because this folder has not been deployed as ${token}`)
  io.err(`waiter: using ${token}, the token of this folder`)
  return token
}

/** Splits the arguments `[TOKEN] NAME…`. A single argument is a name. */
export async function chooseTokenAndNames(
  context: CommandContext,
  words: readonly string[],
): Promise<{ readonly token: string; readonly names: readonly string[] }> {
  const [first, ...rest] = words
  if (rest.length > 0) return { token: await chooseToken(context, first), names: rest }
  if (first === undefined || first === THIS_FOLDER || first === (await readFolderToken(context.io)))
    throw cliError('usage', "missing required argument 'name'")
  return { token: await chooseToken(context, undefined), names: words }
}
