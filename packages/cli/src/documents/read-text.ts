import { readFileSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { cliError } from '../errors.ts'
import type { Io } from '../io.ts'

export const FILE_BYTES_MAX: number = 4 * 1024 * 1024

/** A file that a user wrote, as text; `-` is standard input. */
export async function readText(io: Io, name: string): Promise<string> {
  if (name === '-') return withoutMark(await io.readStdin(FILE_BYTES_MAX))
  try {
    return readTextFile(resolve(io.workingDirectory, name), FILE_BYTES_MAX)
  } catch (error) {
    throw cliError('document', `cannot read ${name}: ${(error as Error).message}`, error)
  }
}

/** @throws {Error} with a `code` when the system refuses, or when the file is larger than anybody writes */
export function readTextFile(path: string, bytesMax: number): string {
  // A pipe has no size: it is looked at again when it has been read.
  const text = statSync(path).size > bytesMax ? undefined : readFileSync(path, 'utf8')
  if (text === undefined || text.length > bytesMax) throw new Error(`it is larger than ${bytesMax} bytes`)
  return withoutMark(text)
}

/** Editors on Windows begin a file with a byte-order mark. JSON must not have one. */
function withoutMark(text: string): string {
  return text.startsWith('\uFEFF') ? text.slice(1) : text
}

/** As messages call it. */
export function nameOf(file: string): string {
  return file === '-' ? 'standard input' : file
}
