// HAProxy with the shipped example.
import { spawn } from 'node:child_process'
import { openSync, readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { MACHINES, type Machines, ROUTER_PORT } from './machines.ts'

export const EXAMPLES = join(import.meta.dirname, '../../deploy/load-balancers')
const ADMIN_PORT = 81

/** These lines only observe: they name the router of each request in the log, and to the instance. */
const OBSERVERS = `global
  maxconn 2000
  nbthread 1
  log stdout format raw local0
  stats socket 127.0.0.1:${ADMIN_PORT}
defaults
  log global
  log-format "%HU %s %ST %ts %Ta %rc"
  http-send-name-header x-router
`

/** Lists all ten routers in both backends, and leaves TLS out. The health checks find out which routers run. */
export function adaptExample(example: string, addressOf: (machine: string) => string): string {
  const servers = MACHINES.map(name => `  server ${name} ${addressOf(name)}:${ROUTER_PORT}\n`).join('')
  return example
    .replace(/^defaults\n/m, OBSERVERS)
    .replace(/^ {2}bind :443 .*\n/m, '')
    .replaceAll(/(^ {2}server .*\n)+/gm, servers)
}

export class Balancer {
  readonly #log: string

  constructor(machines: Machines, directory: string) {
    const config = join(directory, 'haproxy.cfg')
    const example = readFileSync(join(EXAMPLES, 'haproxy.cfg'), 'utf8')
    writeFileSync(
      config,
      adaptExample(example, name => machines.address(name)),
    )
    this.#log = join(directory, 'haproxy.log')
    const log = openSync(this.#log, 'a')
    spawn('haproxy', ['-db', '-f', config], { stdio: ['ignore', log, log] })
  }

  /** Lists the routers whose last health checks have passed. */
  async listReady(): Promise<string[]> {
    const socket = connect(ADMIN_PORT, '127.0.0.1')
    socket.write('show stat\n')
    const rows = (await text(socket)).split('\n').map(line => line.split(','))
    const status = rows[0]?.indexOf('status') ?? 0
    const ready = rows.filter(row => row[0] === 'routers' && row[status] === 'UP')
    return MACHINES.filter(name => ready.some(row => row[1] === name))
  }

  /** Returns the router of each request that has ended, by the request's id. */
  readRouters(): Map<number, string> {
    const lines = readFileSync(this.#log, 'utf8').matchAll(/^\/work\?id=(\d+) (\w+) /gm)
    return new Map(Array.from(lines, ([, id, router]) => [Number(id), router as string]))
  }
}
