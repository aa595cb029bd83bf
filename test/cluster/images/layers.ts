import { mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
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

/** Returns a layer with executable files of these paths and contents. */
export function createLayerOfFiles(files: Readonly<Record<string, string>>): Promise<Buffer> {
  return createLayer(root => {
    for (const [path, content] of Object.entries(files)) {
      mkdirSync(dirname(join(root, path)), { recursive: true })
      writeFileSync(join(root, path), content, { mode: 0o755 })
    }
  })
}
