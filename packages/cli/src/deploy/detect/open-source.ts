import { statSync } from 'node:fs'
import { join } from 'node:path'
import { WaiterError } from '@waiter/base'
import { parseProcfile } from '../procfile.ts'
import type { ReadProject } from '../read-project.ts'
import type { Source } from './provider.ts'

const EXECUTE_BITS = 0o111

/** Gives the providers their view of a folder. */
export function openSource({ folder, chosen, directory, manifest, file }: ReadProject): Source {
  const read = (path: string): string => {
    try {
      return folder.has(path) ? folder.read(path) : ''
    } catch (error) {
      // A file in another encoding, or a broken link, says nothing about the project.
      if (error instanceof WaiterError) return ''
      throw error
    }
  }
  const depths = new Map([...chosen.files].sort().map(path => [path, path.split('/').length]))
  return {
    has: folder.has,
    read,
    paths: [...depths.keys()].sort((a, b) => depths.get(a)! - depths.get(b)!),
    manifest,
    directory,
    depthInRepository: chosen.depthInRepository,
    line: file.cmd ?? parseProcfile(read('Procfile')).get('web'),
    isExecutable: path => {
      const stats = statSync(join(directory, path), { throwIfNoEntry: false })
      return stats?.isFile() === true && (stats.mode & EXECUTE_BITS) !== 0
    },
  }
}
