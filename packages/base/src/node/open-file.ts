import { closeSync, fsyncSync, openSync } from 'node:fs'

/** Opens a file synchronously. Declare the result with `using`, which closes it. */
export function openFile(path: string, flags: string | number = 'r'): Disposable & { readonly fd: number } {
  const fd = openSync(path, flags)
  return { fd, [Symbol.dispose]: () => closeSync(fd) }
}

/** Syncs a file or a directory. For a directory, that makes a rename in it durable. */
export function flushPath(path: string): void {
  using file = openFile(path)
  fsyncSync(file.fd)
}
