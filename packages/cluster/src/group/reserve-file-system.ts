import { writeSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { isDiskFull, withReserve } from '@waiter/base/node'
import { type FileSystem, nodeFileSystem } from 'raft-ts/node'

const FLAGS = { append: 'a', create: 'w' } as const
const FILE_MODE = 0o600

/** The files of the Raft log. A write that finds the disk full goes on with the host's reserve. */
export const reserveFileSystem: FileSystem = {
  ...nodeFileSystem,
  open: async (path, mode) => {
    const handle = await open(path, FLAGS[mode], FILE_MODE)
    const write = (bytes: Uint8Array, at: number): Promise<number> =>
      handle.write(bytes, at).then(
        ({ bytesWritten }) => bytesWritten,
        error =>
          isDiskFull(error) ? withReserve('all', () => writeSync(handle.fd, bytes, at)) : Promise.reject(error),
      )
    return {
      append: async bytes => {
        for (let at = 0; at < bytes.length;) at += await write(bytes, at)
      },
      truncate: bytes => handle.truncate(bytes),
      sync: () => handle.datasync(),
      close: () => handle.close(),
    }
  },
}
