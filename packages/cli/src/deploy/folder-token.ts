import { existsSync } from 'node:fs'
import { basename, join } from 'node:path'
import { readText } from '../documents/read-text.ts'
import type { Io } from '../io.ts'
import { APP_FILES, parseAppFile } from './app-file.ts'
import { deriveTokenName } from './token-name.ts'

/** Returns the token that `waiter deploy` writes in the working directory, if `--name` does not choose another. */
export async function readFolderToken(io: Io): Promise<string> {
  const name = APP_FILES.find(file => existsSync(join(io.workingDirectory, file)))
  const token = name === undefined ? undefined : parseAppFile({ name, text: await readText(io, name) }).token
  return token ?? deriveTokenName(basename(io.workingDirectory))
}
