import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, mkdirSync, statSync } from 'node:fs'
import { join } from 'node:path'

/** ext4 needs a loop device. Unlike tmpfs, it takes blocks for directories, and allocates those of files late. */
const MOUNTS = {
  tmpfs: 'mount -t tmpfs -o size="$1"m,mode=755 none "$0"',
  ext4: 'truncate -s "$1"M "$0.image" && mkfs.ext4 -q -m 0 -b 4096 "$0.image" && mount -o loop "$0.image" "$0"',
} as const

export type DiskKind = keyof typeof MOUNTS

/**
 * Mounts a small disk below a directory, in a mount namespace that lasts until `close`, or until this process ends.
 * So the disk outlives a Waiter, and cannot fill that of the machine.
 */
export async function mountSmallDisk(directory: string, mib: number, kind: DiskKind) {
  const path = join(directory, 'disk')
  mkdirSync(path, { recursive: true })
  const holder = spawn('unshare', ['--mount', 'sh', '-c', `${MOUNTS[kind]} && echo && exec cat`, path, String(mib)], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const failed = once(holder, 'exit').then(() => true)
  if (await Promise.race([failed, once(holder.stdout, 'data').then(() => false)]))
    throw new Error('cannot mount a disk')
  /** Returns the path under which this process reaches a path of the namespace. */
  const locate = (inner: string): string => `/proc/${holder.pid}/root${inner}`
  const { dev } = statSync(locate(path))
  if (dev === statSync(directory).dev) throw new Error(`${path} is no disk of its own`)
  return {
    path,
    locate,
    /** The arguments and the wrapper for a Waiter that has its data on this disk. */
    args: ['--data-dir', path],
    wrapper: ['nsenter', `--mount=/proc/${holder.pid}/ns/mnt`, `--wd=${process.cwd()}`],
    /** Appends to a file on this disk until no byte is left. */
    fill: (file: string): void => {
      if (statSync(locate(join(file, '..'))).dev !== dev) throw new Error(`${file} is not on the small disk`)
      // ext4 refuses a large write while a small one still fits.
      for (const piece of [2 ** 20, 2 ** 10, 1].map(bytes => Buffer.alloc(bytes)))
        try {
          for (let left = mib * 2 ** 10; left > 0; left--) appendFileSync(locate(file), piece)
          throw new Error('the disk does not fill up')
        } catch (error) {
          if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
        }
    },
    close: (): void => void holder.stdin.end(),
  }
}
