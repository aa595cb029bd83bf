// Waiter's processes on the machines of a run.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { openSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { setPriority } from 'node:os'
import { join } from 'node:path'
import { findNode, listProcesses, request, waitForLine, within } from '@waiter/testkit'
import { parse } from 'yaml'
import { EXAMPLES } from './balancer.ts'
import { INSTANCE_PORTS, MACHINES, type Machines, ROUTER_PORT } from './machines.ts'
import { HOSTS } from './plan.ts'

/** The example has 20 s, which suits any load balancer. This HAProxy needs two failed checks, a second apart. */
const NOTICE_MS = 3_500
const CLUSTER_PORT = 9190
const STARTING_NICENESS = 10
const STOP_MS_MAX = 90_000
const QUESTION_MS_MAX = 3_000
/** The routers of these hosts always run. Each other router has a `waiter up --roles router` of its own. */
export const BUILT_IN_ROUTERS = HOSTS.slice(0, 2)
/** A launcher restarts its router. The others are lone processes, as in the chart. */
export const hasLauncher = (machine: string): boolean => HOSTS.includes(machine)

interface Members {
  readonly leader: string | null
  readonly members: readonly { readonly role: string; readonly 'active?': boolean }[]
  readonly routers: readonly unknown[]
}

export class Fleet {
  readonly #machines: Machines
  readonly #directory: string
  readonly #program: string
  readonly #hosts = new Map<string, ChildProcess>()
  readonly #addedRouters = new Map<string, ChildProcess>()

  /** @param program the file of the command `waiter` */
  constructor(machines: Machines, directory: string, program: string) {
    this.#machines = machines
    this.#directory = directory
    this.#program = program
    const settings = {
      ...parse(readFileSync(join(EXAMPLES, 'waiter.yaml'), 'utf8')),
      'trusted-proxies': [`${machines.address('east')}/24`.replace(/\d+\//, '0/')],
      'shutdown-notice-ms': NOTICE_MS,
      // Only the namespaces of this run reach these addresses.
      'authenticator-config': { 'one-user': { 'allow-remote-access': true } },
      'scheduler-config': { process: { 'port-range': INSTANCE_PORTS } },
    }
    writeFileSync(join(directory, 'waiter.yaml'), JSON.stringify(settings))
  }

  /** The machines whose routers should be running. */
  get routers(): string[] {
    return MACHINES.filter(name => BUILT_IN_ROUTERS.includes(name) || this.#addedRouters.has(name))
  }

  startHost(host: string): Promise<void> {
    const roles = BUILT_IN_ROUTERS.includes(host) ? [] : ['--roles', 'control', '--port', String(ROUTER_PORT + 1)]
    const isFounder = this.#hosts.size === 0
    return this.#start(this.#hosts, host, host, [...roles, ...(isFounder ? [] : this.#joining(host))])
  }

  async startRouter(machine: string): Promise<void> {
    const flags = ['--roles', 'router', '--cluster-port', String(CLUSTER_PORT + 100), ...this.#joining()]
    if (hasLauncher(machine)) return this.#start(this.#addedRouters, machine, `${machine}-router`, flags)
    const started = this.#start(this.#addedRouters, machine, `${machine}-router`, [...flags, '--no-launcher'])
    // A real machine would have cores of its own. So until the router is ready, it leaves these to the others.
    const pid = this.findRouterPid(machine)
    setPriority(pid, STARTING_NICENESS)
    await started
    for (const thread of readdirSync(`/proc/${pid}/task`)) setPriority(Number(thread), 0)
  }

  stopHost(host: string): Promise<void> {
    return stop(this.#hosts.get(host), host)
  }

  async stopRouter(machine: string): Promise<void> {
    await stop(this.#addedRouters.get(machine), `the router of ${machine}`)
    this.#addedRouters.delete(machine)
  }

  findRouterPid(machine: string): number {
    const parent = this.#addedRouters.get(machine) ?? this.#hosts.get(machine)
    return hasLauncher(machine) ? findChild(parent, machine, 'router') : (parent?.pid as number)
  }

  findControlPid(host: string): number {
    return findChild(this.#hosts.get(host), host, 'control')
  }

  /** Returns the leader's host, if three nodes vote, and the leader lists as many routers as should run. */
  async findLeaderIfWhole(): Promise<string | undefined> {
    const { leader, members, routers } = await this.ask<Members>('east', '/cluster/members')
    const voters = members.filter(member => member.role === 'voter' && member['active?'])
    const isWhole = voters.length === HOSTS.length && routers.length === this.routers.length
    return isWhole ? HOSTS.find(host => leader?.startsWith(`${host}-`)) : undefined
  }

  /** Calls the API of one router, past HAProxy. */
  async ask<T>(machine: string, path: string): Promise<T> {
    const target = { host: this.#machines.address(machine), port: ROUTER_PORT, path }
    const { status, text } = await request({ ...target, signal: AbortSignal.timeout(QUESTION_MS_MAX) })
    if (status !== 200) throw new Error(`${machine} answered ${path} with ${status}: ${text}`)
    return JSON.parse(text)
  }

  #joining(except?: string): string[] {
    const others = HOSTS.filter(host => host !== except)
    const addresses = others.flatMap(host => ['--join', `${this.#machines.address(host)}:${CLUSTER_PORT}`])
    return [...addresses, '--secret-file', join(this.#directory, 'east/cluster-secret')]
  }

  async #start(group: Map<string, ChildProcess>, machine: string, name: string, flags: string[]): Promise<void> {
    const address = this.#machines.address(machine)
    const words = [
      ...[
        findNode(join(this.#program, '../..')),
        this.#program,
        'up',
        '--json',
        '--nodes',
        '1',
        '--workers',
        '1',
        '--name',
        name,
      ],
      ...['--host', address, '--advertise', address, '--data-dir', join(this.#directory, name)],
      ...['--config', join(this.#directory, 'waiter.yaml'), ...flags],
    ]
    const log = openSync(join(this.#directory, `${name}.log`), 'a')
    const child = spawn(...this.#machines.command(machine, words), { detached: true, stdio: ['ignore', 'pipe', log] })
    group.set(machine, child)
    await waitForLine(child.stdout!, /"ready":true/).catch(cause => {
      throw new Error(`${name} did not start`, { cause })
    })
  }
}

function findChild(launcher: ChildProcess | undefined, host: string, role: 'router' | 'control'): number {
  const isWanted = (word: string): boolean => word.includes(`${role}-main`)
  const child = listProcesses().find(({ parentPid, words }) => parentPid === launcher?.pid && words.some(isWanted))
  if (child === undefined) throw new Error(`${host} has no ${role} process`)
  return child.pid
}

async function stop(child: ChildProcess | undefined, name: string): Promise<void> {
  if (child === undefined || child.exitCode !== null || child.signalCode !== null)
    throw new Error(`${name} has ended by itself`)
  child.kill('SIGTERM')
  await within(once(child, 'exit'), `${name} to stop`, { timeoutMs: STOP_MS_MAX })
}
