import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { Refusal } from '../http.ts'

/** The most bytes that one READ_FILE call returns. A real agent limits it to 16 memory pages, whatever is requested. */
const READ_BYTES_MAX = 64 * 1024
const SANDBOX = /^\/frameworks\/[^/]+\/executors\/[^/]+\/runs\/latest/

export interface FilesCall {
  readonly type?: string
  readonly list_files?: { readonly path: string }
  readonly read_file?: { readonly path: string; readonly offset?: number; readonly length?: number }
}

/** Handles LIST_FILES and READ_FILE of the agent's operator API. */
export function answerFilesCall(workDirectory: string, { type, list_files, read_file }: FilesCall): object {
  if (type === 'LIST_FILES' && list_files !== undefined) {
    const directory = resolve(workDirectory, list_files.path)
    const names = statSync(directory).isDirectory() ? readdirSync(directory) : []
    const infos = names.flatMap(name => {
      const stat = statSync(join(directory, name), { throwIfNoEntry: false })
      return stat === undefined ? [] : { path: join(list_files.path, name), size: stat.size, mode: stat.mode }
    })
    // Mesos leaves empty lists out.
    return { type, list_files: infos.length === 0 ? {} : { file_infos: infos } }
  }
  if (type !== 'READ_FILE' || read_file?.offset === undefined) throw new Refusal(400, 'Failed to validate agent::Call')
  const { path, offset, length = READ_BYTES_MAX } = read_file
  const file = resolve(workDirectory, path)
  if (statSync(file).isDirectory()) throw new Refusal(400, 'Cannot read a directory.\n')
  const content = readFileSync(file)
  const data = content.subarray(offset, offset + Math.min(length, READ_BYTES_MAX)).toString('base64')
  return { type, read_file: { size: content.length, data } }
}

function resolve(workDirectory: string, path: string): string {
  const sandbox = SANDBOX.exec(path)?.[0]
  if (sandbox === undefined || !existsSync(join(workDirectory, path))) throw new Refusal(404)
  const real = realpathSync(join(workDirectory, path))
  if (!real.startsWith(realpathSync(join(workDirectory, sandbox)))) throw new Refusal(400, 'Path is inaccessible.\n')
  return real
}
