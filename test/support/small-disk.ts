import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, mkdirSync, statfsSync } from 'node:fs'
import { join } from 'node:path'

const MOUNT = 'mount -t tmpfs -o size="$1"m,mode=755 none "$0" && echo && exec cat'

/**
 * Mounts a small disk below a directory, in a mount namespace that lasts until `close`, or until this process ends.
 * So the disk outlives a Waiter, and cannot fill that of the machine.
 */
export async function mountSmallDisk(directory: string, mib: number) {
  const path = join(directory, 'disk')
  mkdirSync(path, { recursive: true })
  const holder = spawn('unshare', ['--mount', 'sh', '-c', MOUNT, path, String(mib)], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const failed = once(holder, 'exit').then(() => true)
  if (await Promise.race([failed, once(holder.stdout, 'data').then(() => false)]))
    throw new Error('cannot mount a disk')
  /** Returns the path under which this process reaches a path of the namespace. */
  const locate = (inner: string): string => `/proc/${holder.pid}/root${inner}`
  return {
    path,
    locate,
    /** The arguments and the wrapper for a Waiter that has its data on this disk. */
    args: ['--data-dir', path],
    wrapper: ['nsenter', `--mount=/proc/${holder.pid}/ns/mnt`, `--wd=${process.cwd()}`],
    /** Appends to a file on this disk until no byte is left. */
    fill: (file: string): void => {
      const { blocks, bsize } = statfsSync(locate(join(file, '..')))
      if (blocks * bsize !== mib * 2 ** 20) throw new Error(`${file} is not on the small disk`)
      try {
        appendFileSync(locate(file), Buffer.alloc(blocks * bsize))
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
      }
    },
    close: (): void => void holder.stdin.end(),
  }
}
