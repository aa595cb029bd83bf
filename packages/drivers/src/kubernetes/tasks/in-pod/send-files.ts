import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { lstatSync, readdirSync, readlinkSync, rmSync, writeFileSync } from 'node:fs'
import type { ServerResponse } from 'node:http'
import { join } from 'node:path'
import type { PodKeeperCall } from './protocol.ts'

const MARK_FILE = '.waiter-build'

/**
 * Answers with the archive of the release's directory, or with 204 if nothing has changed. A failure breaks the connection.
 *
 * @param volume the directory in which the download has left `release` and `ready`
 */
export async function sendFiles(
  volume: string,
  { mark, ifChanged }: Extract<PodKeeperCall, { kind: 'files' }>,
  response: ServerResponse,
): Promise<void> {
  const directory = join(volume, 'release')
  const { isChanged, keptLinks } = survey(volume, directory)
  if (ifChanged && !isChanged) return void response.writeHead(204).end()
  rmSync(join(directory, MARK_FILE), { force: true })
  writeFileSync(join(directory, MARK_FILE), mark)
  const options = ['-czf', '-', ...keptLinks.map(path => `--exclude=${path}`), '.']
  const tar = spawn('tar', options, { cwd: directory, stdio: ['ignore', 'pipe', 'inherit'] })
  response.once('close', () => tar.kill())
  tar.stdout.pipe(response, { end: false })
  const [code] = await once(tar, 'close')
  if (code === 0) response.end()
  else response.destroy()
}

/** The links of kept paths lead into the data directory. Each instance makes its own. */
function survey(volume: string, directory: string): { isChanged: boolean; keptLinks: readonly string[] } {
  const unpackedMs = lstatSync(join(volume, 'ready')).mtimeMs
  const keptLinks: string[] = []
  let isChanged = false
  for (const pending = ['.']; pending.length > 0;) {
    const path = pending.pop()!
    const stats = lstatSync(join(directory, path))
    isChanged ||= stats.mtimeMs > unpackedMs
    if (stats.isDirectory()) for (const name of readdirSync(join(directory, path))) pending.push(`${path}/${name}`)
    else if (stats.isSymbolicLink() && readlinkSync(join(directory, path)).startsWith(join(volume, 'data', '/')))
      keptLinks.push(path)
  }
  return { isChanged, keptLinks }
}
