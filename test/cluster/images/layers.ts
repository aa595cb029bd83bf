import { mkdirSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { run } from '../commands.ts'

/** Returns a tar archive of what `fill` puts into an empty folder. */
export async function createLayer(fill: (root: string) => Promise<void> | void): Promise<Buffer> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'waiter-layer-'))
  const [root, archive] = [join(folder.path, 'root'), join(folder.path, 'layer.tar')]
  mkdirSync(root, { mode: 0o755 })
  await fill(root)
  await run('tar', ['--create', '--sort=name', '--mtime=@0', '--mode=a+rX', `--file=${archive}`, '-C', root, '.'])
  return readFileSync(archive)
}
