import { readFileSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { decodeText } from '@waiter/services'
import { cliError } from '../errors.ts'
import type { Io } from '../io.ts'

export const FILE_BYTES_MAX: number = 4 * 1024 * 1024

/** Reads a user's file as text. `-` means standard input. */
export async function readText(io: Io, name: string, bytesMax: number = FILE_BYTES_MAX): Promise<string> {
  try {
    if (name === '-') return decodeText(await io.readStdin(bytesMax))
    return readTextFile(resolve(io.workingDirectory, name), bytesMax)
  } catch (error) {
    throw cliError('document', `cannot read ${nameOf(name)}: ${(error as Error).message}`, error)
  }
}

/** @throws {Error} if the file is too large or is not text; file system errors keep their `code` */
export function readTextFile(path: string, bytesMax: number): string {
  // The input may be a pipe, whose size `stat` cannot report, so the size limit is checked again after reading.
  const bytes = statSync(path).size > bytesMax ? undefined : readFileSync(path)
  if (bytes === undefined || bytes.length > bytesMax) throw new Error(`it is larger than ${bytesMax} bytes`)
  return decodeText(bytes)
}

/** Returns the file's name for use in messages. */
export function nameOf(file: string): string {
  return file === '-' ? 'standard input' : file
}
