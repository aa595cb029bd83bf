/**
 * The network namespace of a try. It has no route out. Builds reach their package registries through relays: a listener
 * in the namespace passes each connection over a Unix socket to the benchmark's main process, which connects onward.
 */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect, createServer, isIP, type ListenOptions, type NetConnectOpts } from 'node:net'
import { hostname } from 'node:os'
import { join } from 'node:path'

/** The address of Waiter's host. The router connects to instances from it. */
export const ADDRESS = '10.77.0.1'

export interface Registry {
  readonly host: string
  readonly port: number
}

const REGISTRY_VARIABLE =
  /^((PIP|UV|POETRY|PIPENV)_\w*(INDEX|URL|LINKS|MIRROR)|\w+_REGISTRY|GOPROXY|(HTTPS?|ALL)_PROXY)$/i
const PYPI = ['https://pypi.org', 'https://files.pythonhosted.org']
const CONNECTIONS_MAX = 1000

/** Lists the servers that the variables of package tools name, and those of `urls`. */
export function listRegistries(environment: NodeJS.ProcessEnv, urls: readonly string[]): readonly Registry[] {
  const named = Object.keys(environment)
    .filter(name => REGISTRY_VARIABLE.test(name))
    .map(name => environment[name])
  const text = [...urls, ...named, ...(environment['PIP_INDEX_URL'] === undefined ? PYPI : [])].join(' ')
  const registries = new Map<string, Registry>()
  for (const [found] of text.matchAll(/https?:\/\/[^\s,|]+/g)) {
    const url = new URL(found)
    const host = url.hostname === 'localhost' ? '127.0.0.1' : url.hostname.replaceAll(/[[\]]/g, '')
    const port = Number(url.port || (url.protocol === 'https:' ? 443 : 80))
    registries.set(`${host} ${port}`, { host, port })
  }
  return [...registries.values()]
}

/** Opens the ends of the relays that lie outside the namespace. */
export async function openRelays(directory: string, registries: readonly Registry[]): Promise<Disposable> {
  const closers = await Promise.all(registries.map((registry, index) => relay(socketOf(directory, index), registry)))
  return {
    [Symbol.dispose]: () => {
      for (const close of closers) close()
    },
  }
}

/** Sets up this process's new network and mount namespaces, in which `names` lead to Waiter. */
export async function setUpNetwork(directory: string, registries: readonly Registry[], names: readonly string[]) {
  execFileSync('ip', ['link', 'set', 'lo', 'up'])
  execFileSync('ip', ['address', 'add', ADDRESS, 'dev', 'lo'])
  const hosts = ['127.0.0.1 localhost', `${ADDRESS} ${hostname()} ${names.join(' ')}`]
  for (const [index, { host, port }] of registries.entries()) {
    const address = isIP(host) ? host : `127.0.1.${registries.findIndex(other => other.host === host) + 1}`
    if (address !== host) hosts.push(`${address} ${host}`)
    else if (!host.startsWith('127.')) execFileSync('ip', ['address', 'replace', host, 'dev', 'lo'])
    await relay({ host: address, port }, socketOf(directory, index))
  }
  writeFileSync(join(directory, 'hosts'), `${hosts.join('\n')}\n`)
  execFileSync('mount', ['--bind', join(directory, 'hosts'), '/etc/hosts'])
}

const socketOf = (directory: string, index: number) => ({ path: join(directory, `relay-${index}`) })

/** @returns the function that closes the relay */
async function relay(from: ListenOptions, to: NetConnectOpts): Promise<() => void> {
  const server = createServer({ noDelay: true }, near => {
    const far = connect(to).setNoDelay()
    near.on('error', () => far.destroy()).on('close', () => far.destroySoon())
    far.on('error', () => near.destroy())
    near.pipe(far).pipe(near)
  })
  server.maxConnections = CONNECTIONS_MAX
  await once(server.listen(from), 'listening')
  return () => void server.close()
}
