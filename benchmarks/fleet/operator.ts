// Carries out the steps of a plan, and records what they did.
import { setTimeout as delay } from 'node:timers/promises'
import { eventually } from '@waiter/testkit'
import type { Balancer } from './balancer.ts'
import type { Clients } from './clients.ts'
import { BUILT_IN_ROUTERS, type Fleet, hasLauncher } from './fleet.ts'
import type { Cut, Episode, Harm } from './history.ts'
import { MACHINES, type Machines } from './machines.ts'
import type { Hit, Step } from './plan.ts'
import { HOSTS } from './plan.ts'

/** All machines share this one's cores, so routers do not start or exit at the same moment. */
const START_GAP_MS = 700
const STOP_GAP_MS = 200
/** The cluster is whole only when no open request is older than this. */
const BACKLOG_MS_MAX = 700
/** The traffic that follows each step, and belongs to it. */
const AFTERMATH_MS = 1_500

export interface Rig {
  readonly machines: Machines
  readonly fleet: Fleet
  readonly balancer: Balancer
  readonly clients: Clients
  readonly hasSingleSlot: (router: string) => Promise<boolean>
}

interface Blow {
  readonly hit: Hit
  readonly machine: string
}

/** A hit returns its damage, so that the operator can record it and end it. */
interface Damage {
  readonly harm?: Omit<Harm, 'toMs'> | undefined
  readonly cut?: Omit<Cut, 'toMs'> | undefined
  readonly mend?: (() => unknown) | undefined
}

export class Operator {
  readonly episodes: Episode[] = []
  readonly #rig: Rig

  constructor(rig: Rig) {
    this.#rig = rig
  }

  /** Records the episode also if the step throws. */
  async perform(step: Step): Promise<void> {
    const leader = await this.#untilWhole()
    const blows = step.kind === 'fault' ? this.#aim(step.hits, leader) : []
    const { clients, fleet } = this.#rig
    // Nobody may repeat a POST that was at an instance when that was cut off.
    clients.onlyReads = blows.some(cutsInstances)
    if (clients.onlyReads) await delay(AFTERMATH_MS)
    const title = `${this.episodes.length + 1}. ${describe(step, blows)} (${fleet.routers.length} routers, ${leader} leads)`
    const episode = { title, isFault: step.kind === 'fault', fromMs: Date.now(), harms: [], cuts: [] }
    try {
      if (step.kind === 'resize') await this.#resize(step.routers)
      else if (step.kind === 'restart routers') await this.#restartRouters(step.count)
      else if (step.kind === 'restart hosts') await this.#restartHosts(step.first)
      else await this.#strike(blows, step.lastsMs, episode)
      await this.#untilWhole()
      await delay(AFTERMATH_MS)
    } finally {
      this.episodes.push({ ...episode, toMs: Date.now() })
    }
  }

  async #resize(count: number): Promise<void> {
    const { fleet } = this.#rig
    const running = fleet.routers
    const start = (machine: string, index: number) => delay(index * START_GAP_MS).then(() => fleet.startRouter(machine))
    const stop = (machine: string, index: number) => delay(index * STOP_GAP_MS).then(() => fleet.stopRouter(machine))
    await Promise.all([...MACHINES.slice(running.length, count).map(start), ...running.slice(count).map(stop)])
  }

  async #restartRouters(count: number): Promise<void> {
    const { fleet } = this.#rig
    for (const machine of fleet.routers.slice(-count)) {
      await fleet.stopRouter(machine)
      await fleet.startRouter(machine)
      await this.#untilWhole()
    }
  }

  async #restartHosts(first: number): Promise<void> {
    const { fleet } = this.#rig
    for (const host of [...HOSTS.slice(first), ...HOSTS.slice(0, first)]) {
      const hasAddedRouter = fleet.routers.includes(host) && !BUILT_IN_ROUTERS.includes(host)
      await Promise.all([fleet.stopHost(host), hasAddedRouter && fleet.stopRouter(host)])
      await Promise.all([fleet.startHost(host), hasAddedRouter && fleet.startRouter(host)])
      await this.#untilWhole()
    }
  }

  /** Chooses a machine for each hit. No router is hit twice. */
  #aim(hits: readonly Hit[], leader: string): Blow[] {
    const choose = (machines: readonly string[], { pick }: Hit) => machines[pick % machines.length] as string
    const followers = HOSTS.filter(host => host !== leader)
    const hostOf = (hit: Hit): string => (hit.kind === 'cut off follower' ? choose(followers, hit) : leader)
    const isAtRouter = ({ kind }: Hit): boolean => kind.endsWith('router')
    const taken = hits.filter(hit => !isAtRouter(hit) && 'sparesInstances' in hit).map(hostOf)
    return hits.map(hit => {
      if (!isAtRouter(hit)) return { hit, machine: hostOf(hit) }
      // To cut off the router of a host would hit its control node too.
      const spared = hit.kind === 'cut off router' ? [...taken, ...HOSTS] : taken
      const machine = choose(
        this.#rig.fleet.routers.filter(machine => !spared.includes(machine)),
        hit,
      )
      taken.push(machine)
      return { hit, machine }
    })
  }

  async #strike(blows: readonly Blow[], lastsMs: number, record: { harms: Harm[]; cuts: Cut[] }): Promise<void> {
    const damages = await Promise.all(blows.map(blow => delay(blow.hit.afterMs).then(() => this.#hit(blow))))
    await delay(lastsMs)
    const mended = damages.map(({ mend }) => mend?.())
    const toMs = Date.now()
    record.harms.push(...damages.flatMap(({ harm }) => (harm === undefined ? [] : { ...harm, toMs })))
    record.cuts.push(...damages.flatMap(({ cut }) => (cut === undefined ? [] : { ...cut, toMs })))
    await Promise.all(mended)
  }

  async #hit(blow: Blow): Promise<Damage> {
    const { hit, machine } = blow
    const { fleet, machines, hasSingleSlot } = this.#rig
    if (hit.kind === 'kill leader') return { mend: signal(fleet.findControlPid(machine), 'SIGKILL') }
    if (hit.kind === 'freeze leader') return { mend: signal(fleet.findControlPid(machine), 'SIGSTOP') }
    const hasRouter = fleet.routers.includes(machine)
    const hadSingleSlot = hasRouter && (await hasSingleSlot(machine))
    const fromMs = Date.now()
    const harm = (kind: Harm['kind']) => (hasRouter ? { router: machine, kind, fromMs, hadSingleSlot } : undefined)
    if ('sparesInstances' in hit) {
      machines.cutOff(machine, hit.sparesInstances)
      const cut = cutsInstances(blow) ? { address: machines.address(machine), fromMs } : undefined
      return { harm: harm('cut off'), cut, mend: () => machines.reconnect(machine) }
    }
    const pid = fleet.findRouterPid(machine)
    if (hit.kind === 'freeze router') return { harm: harm('frozen'), mend: signal(pid, 'SIGSTOP') }
    signal(pid, 'SIGKILL')
    const mend = hasLauncher(machine) ? undefined : () => fleet.startRouter(machine)
    return { harm: harm('killed'), mend }
  }

  /** Waits until all nodes are back, HAProxy uses all routers, and no requests pile up. Returns the leader's host. */
  #untilWhole(): Promise<string> {
    const { fleet, balancer, clients } = this.#rig
    const look = async (): Promise<string | undefined> => {
      const isBalanced = String(await balancer.listReady()) === String(fleet.routers)
      return isBalanced && clients.oldestMs < BACKLOG_MS_MAX ? fleet.findLeaderIfWhole() : undefined
    }
    return eventually(look, 'the cluster to be whole', { everyMs: 200 })
  }
}

/** Returns what lets a stopped process continue. */
function signal(pid: number, name: 'SIGKILL' | 'SIGSTOP'): (() => void) | undefined {
  process.kill(pid, name)
  return name === 'SIGSTOP' ? () => process.kill(pid, 'SIGCONT') : undefined
}

const cutsInstances = ({ hit, machine }: Blow): boolean =>
  'sparesInstances' in hit && !hit.sparesInstances && HOSTS.includes(machine)

function describe(step: Step, blows: readonly Blow[]): string {
  if (step.kind === 'resize') return `resize to ${step.routers}`
  if (step.kind !== 'fault') return step.kind
  const hits = blows.map(({ hit, machine }) => {
    const scope = 'sparesInstances' in hit && hit.sparesInstances ? ' but not its instances' : ''
    return `${hit.kind} ${machine}${scope}${hit.afterMs === 0 ? '' : ` after ${hit.afterMs} ms`}`
  })
  return `${hits.join(', ')}, for ${step.lastsMs / 1_000} s`
}
