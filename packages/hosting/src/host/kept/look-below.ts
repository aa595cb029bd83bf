// Root looks into a user's directory with these functions. They follow no link below it, even one that appears meanwhile.
import {
  closeSync,
  constants,
  fstatSync,
  lstatSync,
  opendirSync,
  openSync,
  readlinkSync,
  readSync,
  type Stats,
} from 'node:fs'
import { parseJson } from '@waiter/drivers/process-parts'

const { O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants
const ABSENT: readonly unknown[] = ['ENOENT', 'ENOTDIR', 'ELOOP', 'EINVAL', 'ENXIO']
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
  const folder = reach(root, `${path}/.`, place => opendirSync(place))
  try {
    for (let entry = folder?.readSync(); entry && names.length < namesMax; entry = folder?.readSync())
      names.push(entry.name)
  } finally {
    folder?.closeSync()
  }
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
    const file = openSync(place, O_RDONLY | O_NOFOLLOW | O_NONBLOCK)
    try {
      return fstatSync(file).isFile() ? use(file) : undefined
    } finally {
      closeSync(file)
    }
  })
}

/** Returns undefined if an application has closed the file, or a directory above it, to Waiter. */
export function unlessClosed<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EACCES') return undefined
    throw error
  }
}

function reach<T>(root: string, path: string, use: (place: string) => T): T | undefined {
  const opened: number[] = []
  try {
    let place = `${root}/.`
    for (const name of path.split('/')) {
      opened.push(openSync(place, O_RDONLY | O_DIRECTORY | O_NOFOLLOW))
      place = `/proc/self/fd/${opened.at(-1)}/${name}`
    }
    return use(place)
  } catch (error) {
    if (ABSENT.includes((error as NodeJS.ErrnoException).code)) return undefined
    throw error
  } finally {
    for (const file of opened) closeSync(file)
  }
}
