import { chmodSync, copyFileSync, mkdirSync, mkdtempDisposableSync, readFileSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { findProgram, run } from './commands.ts'

/** Returns a tar archive of what `fill` puts into an empty folder. */
export async function createLayer(fill: (root: string) => Promise<void> | void): Promise<Buffer> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'waiter-layer-'))
  const [root, archive] = [join(folder.path, 'root'), join(folder.path, 'layer.tar')]
  mkdirSync(root, { mode: 0o755 })
  await fill(root)
  await run('tar', ['--create', '--sort=name', '--mtime=@0', '--mode=a+rX', `--file=${archive}`, '-C', root, '.'])
  return readFileSync(archive)
}

/** Adds `sh` and the other commands of BusyBox, and `/tmp`. */
export async function addBusyBox(root: string): Promise<void> {
  await copyProgram('busybox', root, 'bin/busybox')
  for (const name of (await run('busybox', ['--list'])).trim().split('\n'))
    if (name !== 'busybox') symlinkSync('busybox', join(root, 'bin', name))
  mkdirSync(join(root, 'tmp'))
  chmodSync(join(root, 'tmp'), 0o1777)
}

/** Copies one of this machine's programs with its libraries. */
export async function copyProgram(name: string, root: string, target: string): Promise<void> {
  const program = findProgram(name) ?? name
  copy(program, join(root, target))
  // `ldd` fails for a program that needs no libraries.
  const libraries = (await run('ldd', [program]).catch(() => '')).match(/\/\S+/g) ?? []
  for (const library of libraries) copy(library, join(root, library))
}

function copy(source: string, target: string): void {
  mkdirSync(dirname(target), { recursive: true })
  copyFileSync(source, target)
}
