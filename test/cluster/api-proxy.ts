import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { request } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { kubectl } from './fixture.ts'

export interface ApiProxy extends Disposable {
  /** A kubeconfig file that leads to the proxy. */
  readonly kubeconfig: string
  /** The method and URL of every call so far. */
  readonly calls: readonly string[]
}

/** Forwards calls to the API server as a service account, and notes them. So a test also sees writes that change nothing. */
export async function startApiProxy(namespace: string, account: string): Promise<ApiProxy> {
  const token = (await kubectl(['create', 'token', `--namespace=${namespace}`, account])).trim()
  const { cluster } = JSON.parse(await kubectl(['config', 'view', '--minify', '--flatten', '--output=json']))
    .clusters[0]
  const ca = Buffer.from(cluster['certificate-authority-data'], 'base64')
  const calls: string[] = []
  const server = createServer((incoming, response) => {
    const { method, url } = incoming
    calls.push(`${method} ${url}`)
    const { host: _, ...headers } = { ...incoming.headers, authorization: `Bearer ${token}` }
    const outgoing = request(`${cluster.server}${url}`, { method, headers, ca }, answer => {
      response.writeHead(answer.statusCode ?? 502, answer.headers).flushHeaders()
      pipeline(answer, response, () => undefined)
    })
    outgoing.on('error', () => response.destroy())
    incoming.pipe(outgoing)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const directory = mkdtempSync(join(tmpdir(), 'waiter-api-proxy-'))
  const kubeconfig = join(directory, 'kubeconfig')
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const config = {
    clusters: [{ name: 'proxy', cluster: { server: address, 'insecure-skip-tls-verify': true } }],
    users: [{ name: 'proxy', user: {} }],
    contexts: [{ name: 'proxy', context: { cluster: 'proxy', user: 'proxy', namespace } }],
    'current-context': 'proxy',
  }
  writeFileSync(kubeconfig, JSON.stringify(config))
  return {
    kubeconfig,
    calls,
    [Symbol.dispose]: () => {
      server.close().closeAllConnections()
      rmSync(directory, { recursive: true })
    },
  }
}
