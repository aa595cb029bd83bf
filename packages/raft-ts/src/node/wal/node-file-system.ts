import { mkdir, open, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { dirname, resolve } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { ignoreAbsence } from '@waiter/base'
import type { AppendFile, FileSystem, LockOutcome, ReadFile } from './file-system.ts'

const FLAGS = { append: 'a', create: 'w', exclusive: 'wx' } as const
/** The permissions of log files. The log is private, so only the user who owns the files has access. */
const FILE_MODE = 0o600
const DIRECTORY_MODE = 0o700

/** The real file system. */
export const nodeFileSystem: FileSystem = {
  makeDirectory: async path => {
    const topmost = await mkdir(path, { recursive: true, mode: DIRECTORY_MODE })
    if (topmost === undefined) return
    for (let made = resolve(path); ; made = dirname(made)) {
      await syncDirectory(dirname(made))
      if (made === resolve(topmost)) return
    }
  },
  list: directory => readdir(directory),
  open: openForAppending,
  openRead,
  rename,
  remove: path => rm(path, { force: true }),
  lock,
  syncDirectory,
}

/** `create` truncates or creates the file. `exclusive` fails with `EEXIST` if it exists. */
export async function openForAppending(path: string, mode: keyof typeof FLAGS): Promise<AppendFile> {
  const handle = await open(path, FLAGS[mode], FILE_MODE)
  return {
    append: async bytes => {
      for (let at = 0; at < bytes.length;) at += (await handle.write(bytes, at)).bytesWritten
    },
    truncate: bytes => handle.truncate(bytes),
    // fdatasync is enough, because it also flushes the file length.
    sync: () => handle.datasync(),
    close: () => handle.close(),
  }
}

async function openRead(path: string): Promise<ReadFile | undefined> {
  const handle = await open(path, 'r').catch(ignoreAbsence)
  if (handle === undefined) return undefined
  const { size } = await handle.stat()
  return {
    bytes: size,
    read: async (offset, length) => {
      const buffer = Buffer.allocUnsafe(Math.max(0, Math.min(length, size - offset)))
      let at = 0
      while (at < buffer.length) {
        const { bytesRead } = await handle.read(buffer, at, buffer.length - at, offset + at)
        if (bytesRead === 0) break
        at += bytesRead
      }
      return buffer.subarray(0, at)
    },
    close: () => handle.close(),
  }
}

const SQLITE_BUSY = 5

/*
 * Locks a file through SQLite, because Node has no file locking API. An exclusive transaction takes an fcntl lock,
 * which is atomic and is released when the process is killed. Nothing is ever written to the file.
 */
async function lock(path: string): Promise<LockOutcome> {
  const owner = `${path}.owner`
  const database = new DatabaseSync(path)
  try {
    // A journal on disk would need space, and a member must be able to start on a full disk.
    database.exec('PRAGMA busy_timeout = 0; PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE')
  } catch (error) {
    database.close()
    if ((error as { errcode?: number }).errcode !== SQLITE_BUSY) throw error
    return { kind: 'held', by: await readFile(owner, 'utf8').catch(() => undefined) }
  }
  // The owner file is used only for error messages. The lock holds even if this write fails, for example on a full
  // disk.
  await writeFile(owner, `process ${process.pid} on ${hostname()}`, { mode: FILE_MODE }).catch(() => undefined)
  return { kind: 'locked', release: () => database.close() }
}

async function syncDirectory(directory: string): Promise<void> {
  await using handle = await open(directory, 'r')
  await handle.sync()
}
