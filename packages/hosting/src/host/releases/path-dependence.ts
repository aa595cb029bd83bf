import { constants, lstatSync, readlinkSync, readSync } from 'node:fs'
import { openFile } from '@waiter/base/node'

const HEAD_BYTES = 4096
/** The files with which Python finds packages that were installed in editable mode. */
const PYTHON_PATH_FILE = /\.(?:pth|egg-link)$|__editable__[^/]*\.py$/

/**
 * Whether a build's result works only at the path where it was built, as a Python virtual environment does.
 *
 * Only links, scripts and Python's path files count. Many tools also write the path into logs, source maps and
 * makefiles, where it does no harm.
 *
 * @param paths the files of the result, relative to the working directory
 */
export function dependsOnPath(directory: string, paths: readonly string[]): boolean {
  return paths.some(path => {
    const stats = lstatSync(path)
    if (stats.isSymbolicLink()) return readlinkSync(path).startsWith(directory)
    if (!stats.isFile()) return false
    if (PYTHON_PATH_FILE.test(path)) return readHead(path).includes(directory)
    if ((stats.mode & constants.S_IXUSR) === 0) return false
    const head = readHead(path)
    return head.startsWith('#!') && head.includes(directory)
  })
}

function readHead(path: string): string {
  using file = openFile(path)
  const head = Buffer.alloc(HEAD_BYTES)
  return head.toString('utf8', 0, readSync(file.fd, head))
}
