import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'

/**
 * An npm registry on loopback that serves what the checkout has installed. Installations need no network with it.
 *
 * @param onRequest gets the name of each package that npm asks for, or the path of its archive, which ends in `.tgz`
 */
export async function startLocalRegistry(
  onRequest?: (name: string) => void,
): Promise<{ readonly url: string; close(): void }> {
  const { packages } = JSON.parse(readFileSync('package-lock.json', 'utf8'))
  // Workspaces are links. No real registry has them.
  const folders = Object.keys(packages).filter(path => packages[path].link !== true && existsSync(path))
  const server = createServer((request, response) => {
    const name = decodeURIComponent(request.url ?? '').slice(1)
    onRequest?.(name)
    const packed = folders.find(folder => name === `${folder}.tgz`)
    response.setHeader('cache-control', 'max-age=3600')
    if (packed !== undefined) {
      const args = ['-c', '--hard-dereference', '--exclude=./node_modules', '--transform=s,^[.],package,']
      // Thousands of C headers, source maps and types would only cost time.
      const unused = ['./include', '*.map', '*.ts', '*.[cm]ts'].map(files => `--exclude=${files}`)
      spawn('tar', [...args, ...unused, '-C', packed, '.']).stdout.pipe(response)
      return
    }
    const versions = folders
      .filter(folder => folder.endsWith(`node_modules/${name}`))
      .map(folder => {
        const manifest = JSON.parse(readFileSync(`${folder}/package.json`, 'utf8'))
        return [manifest.version, { ...manifest, dist: { tarball: `${url}/${folder}.tgz` } }]
      })
    response.writeHead(versions.length === 0 ? 404 : 200, { 'content-type': 'application/json' })
    response.end(JSON.stringify({ name, versions: Object.fromEntries(versions) }))
  })
  server.keepAliveTimeout = 0
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return { url, close: () => server.close().closeAllConnections() }
}
