// Root looks into a user's directory with these functions. They follow no link below it, even one that appears meanwhile.
import { constants, fstatSync, lstatSync, opendirSync, readlinkSync, readSync, type Stats } from 'node:fs'
import { tolerate } from '@waiter/base'
import { openFile } from '@waiter/base/node'
import { parseJson } from '@waiter/drivers/process-parts'

const { O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants
const ABSENT: readonly string[] = ['ENOENT', 'ENOTDIR', 'ELOOP', 'EINVAL', 'ENXIO']
const JSON_BYTES_MAX = 512 * 1024

export function lookBelow(root: string, path: string): Stats | undefined {
  return reach(root, path, place => lstatSync(place))
}

export function readLinkBelow(root: string, path: string): string | undefined {
  return reach(root, path, place => readlinkSync(place))
}

/** Lists the first names in a directory. */
export function listBelow(root: string, path: string, namesMax: number): readonly string[] {
  const names: string[] = []
  using folder = reach(root, `${path}/.`, place => opendirSync(place))
  for (let entry = folder?.readSync(); entry && names.length < namesMax; entry = folder?.readSync())
    names.push(entry.name)
  return names
}

/** The user may have written anything there, so the caller must check the value. */
export function readJsonBelow(root: string, path: string, bytesMax: number = JSON_BYTES_MAX): unknown {
  return withFileBelow(root, path, file => {
    const { size } = fstatSync(file)
    if (size > bytesMax) return undefined
    const bytes = Buffer.alloc(size)
    return parseJson(bytes.toString('utf8', 0, readSync(file, bytes)))
  })
}

/** Lends the descriptor of a regular file. */
export function withFileBelow<T>(root: string, path: string, use: (file: number) => T): T | undefined {
  return reach(root, path, place => {
    using file = openFile(place, O_RDONLY | O_NOFOLLOW | O_NONBLOCK)
    return fstatSync(file.fd).isFile() ? use(file.fd) : undefined
  })
}

/** Returns undefined if an application has closed the file, or a directory above it, to Waiter. */
export function unlessClosed<T>(read: () => T): T | undefined {
  return tolerate(['EACCES'], read)
}

function reach<T>(root: string, path: string, use: (place: string) => T): T | undefined {
  using opened = new DisposableStack()
  return tolerate(ABSENT, () => {
    let place = `${root}/.`
    for (const name of path.split('/')) {
      const { fd } = opened.use(openFile(place, O_RDONLY | O_DIRECTORY | O_NOFOLLOW))
      place = `/proc/self/fd/${fd}/${name}`
    }
    return use(place)
  })
}
