/** An application for which `waiter deploy` guesses `affinity`, and a client that returns its cookies. */
import { eventually, type StartedWaiter } from '@waiter/testkit'
import { type Client, deployApp } from '../support/deployed-app.ts'
import type { Description } from '../support/services.ts'

/** Only `/login` sets a cookie. `/hold` is answered after `/release`, and each answer counts the held requests. */
const SERVER = `const address = { host: process.env.HOST, port: Number(process.env.PORT) }
const version = require('fs').readFileSync('version.txt', 'utf8')
const held = []
require(process.env.MODULE ?? 'http').createServer(({ url }, response) => {
  const answer = () => response.end(JSON.stringify({ pid: process.pid, address, version, holds: held.length }))
  if (url === '/login') response.setHeader('set-cookie', ['user=ann', 'cart=1'])
  if (url === '/release') for (const one of held.splice(0)) one()
  if (url === '/hold') held.push(answer)
  else answer()
}).listen(address)`

export interface LoginApp {
  readonly token: string
  readonly version: string
  /** Further keys of `waiter-app.yaml`. */
  readonly settings?: Description
  /** The package from which the command draws its conclusions. It is never installed. */
  readonly dependency?: string
}

export function deployLoginApp(client: Client, app: LoginApp): Promise<void> {
  const { token, version, settings, dependency = 'express-session' } = app
  const files = {
    'waiter-app.yaml': { cmd: 'exec node server.js', build: false, cpus: 0.1, mem: 128, ...settings },
    'package.json': { dependencies: { [dependency]: '*' } },
    'server.js': SERVER,
    'version.txt': version,
  }
  return deployApp({ ...client, token, files })
}

export interface Page {
  readonly pid: number
  readonly address: { readonly host: string; readonly port: number }
  readonly version: string
  readonly holds: number
}

/** The routers of a cluster. Each has the means to send it a request. */
export type Routers = readonly { readonly waiter: StartedWaiter; readonly port: number }[]

export const routersOf = (...waiters: readonly StartedWaiter[]): Routers =>
  waiters.flatMap(waiter => waiter.ports.map(port => ({ waiter, port })))

/** Returns every cookie that it gets. Like a browser behind a load balancer, it uses the routers in turn. */
export class Visitor {
  readonly cookies = new Map<string, string>()
  readonly #routers: Routers
  readonly #token: string
  #turn = 0

  constructor(routers: Routers, token: string) {
    this.#routers = routers
    this.#token = token
  }

  get isBound(): boolean {
    return [...this.cookies.keys()].some(name => name.startsWith('x-waiter-session-'))
  }

  async open(path = '/'): Promise<Page> {
    const { waiter, port } = this.#routers[this.#turn++ % this.#routers.length]!
    const cookie = [...this.cookies.values()].join('; ')
    const headers = { 'x-waiter-token': this.#token, ...(cookie && { cookie }) }
    const answer = await waiter.request({ port, path, headers })
    if (answer.status !== 200) throw new Error(`${path} answered ${answer.status}: ${answer.text}`)
    this.keep([answer.headers['set-cookie'] ?? []].flat())
    return JSON.parse(answer.text)
  }

  keep(setCookies: readonly string[]): void {
    for (const line of setCookies) this.cookies.set(line.split('=')[0]!, line.split(';')[0]!)
  }

  /** Opens a page twice through each router, and returns the instances that have answered. */
  async listPids(): Promise<number[]> {
    const pids = new Set<number>()
    for (let count = 0; count < 2 * this.#routers.length; count++) pids.add((await this.open()).pid)
    return [...pids]
  }
}

/** Sends new visitors to a page until one gets an answer that is wanted. */
export function arrive(routers: Routers, token: string, path: string, isWanted: (page: Page) => boolean) {
  return eventually(async () => {
    const visitor = new Visitor(routers, token)
    const page = await visitor.open(path)
    return isWanted(page) ? { visitor, ...page } : undefined
  }, `the wanted answer to ${path} of ${token}`)
}
