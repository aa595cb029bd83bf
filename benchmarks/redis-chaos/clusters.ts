import { setTimeout as pause } from 'node:timers/promises'
import { eventually, type StartedWaiter, startWaiter } from '@waiter/testkit'
import type { SentinelGroup } from '@waiter/testkit/redis'
import { controlPidOf, untilLed } from '../../test/support/control-nodes.ts'
import { helloService, postToken, serviceIdOf } from '../../test/support/services.ts'
import { membersOf } from '../../test/support/several-hosts.ts'
import { SteadyLoad } from '../../test/support/steady-load.ts'
import { repeat } from './repeat.ts'

const WRITE_PAUSE_MS = 500
/** With fewer nodes, nobody can replace a leader. */
const NODES_FOR_ELECTION = 3
const POLLING = { everyMs: 200 }

/** Two Waiter clusters on the same Redis, under traffic. */
export class Clusters {
  readonly violations: string[] = []
  /** How often writes of a token got each status. */
  readonly writeStatuses: Record<number, number> = {}
  readonly #all: readonly [StartedWaiter, StartedWaiter]
  readonly #loads: readonly SteadyLoad[]
  #writes = 0

  private constructor(all: readonly [StartedWaiter, StartedWaiter], perSecond: number) {
    this.#all = all
    this.#loads = all.map(({ port }) => new SteadyLoad({ port, token: 'steady', perSecond }))
    for (const load of this.#loads) load.start()
  }

  static async start({ masterName, sentinel }: SentinelGroup, perSecond: number, eastNodes: string): Promise<Clusters> {
    const kv = { kind: 'redis', redis: { sentinel: { 'master-name': masterName, addresses: [sentinel.address] } } }
    const start = (name: string, nodes: string) =>
      startWaiter({ args: ['--nodes', nodes], config: { 'cluster-config': { name }, 'kv-config': kv } })
    const all = await Promise.all([start('east', eastNodes), start('west', '1')])
    for (const token of ['steady', 'cold', 'changing'])
      await postToken(all[0], token, helloService(token, { 'max-instances': 1 }))
    return new Clusters(all, perSecond)
  }

  /** Both clusters write one token until the result is called. Any other status than these is a violation. */
  keepWriting(statuses: readonly number[]): () => Promise<void> {
    return repeat(this.#all, WRITE_PAUSE_MS, async waiter => {
      const { status, text } = await this.#write(waiter)
      this.writeStatuses[status] = (this.writeStatuses[status] ?? 0) + 1
      if (!statuses.includes(status)) this.violations.push(`a write of a token got ${status}: ${text}`)
    })
  }

  /** Rejects unless both clusters come to route that token to the same service. */
  async untilAgreed(): Promise<void> {
    const agree = async () => {
      const ids = await Promise.all(this.#all.map(waiter => serviceIdOf(waiter, { 'x-waiter-token': 'changing' })))
      return ids[0] === ids[1] || undefined
    }
    await eventually(agree, 'both clusters to agree', POLLING)
  }

  /** Both Redis servers are down. Halfway through, the leader of one cluster is killed, and a service must start. */
  async runOutage(group: SentinelGroup, durationMs: number): Promise<{ readonly writesResumeMs: number }> {
    const { primary, replica } = await group.settled()
    await Promise.all([replica.kill(), primary.kill()])
    const stopWriting = this.keepWriting([503])
    await pause(durationMs / 2)
    const [east] = this.#all
    if (east.nodes.length >= NODES_FOR_ELECTION) {
      const { leaderId, term } = await untilLed(east)
      process.kill(controlPidOf(east, leaderId), 'SIGKILL')
      await untilLed(east, term)
    }
    const { status } = await east.request({ headers: { 'x-waiter-token': 'cold' } })
    if (status !== 200) this.violations.push(`a cold start without Redis got ${status}`)
    await pause(durationMs / 2)
    await stopWriting()

    await primary.restart()
    const backAtMs = performance.now()
    for (const waiter of this.#all)
      await eventually(async () => (await this.#write(waiter)).status === 200 || undefined, 'a write', POLLING)
    const writesResumeMs = Math.round(performance.now() - backAtMs)
    await this.untilAgreed()
    const isWhole = async () => (await membersOf(east)).every(member => member['active?']) || undefined
    await eventually(isWhole, 'the killed control process to rejoin', POLLING)
    return { writesResumeMs }
  }

  async stop(): Promise<{ readonly served: number; readonly failed: number }> {
    const requests = { served: 0, failed: 0 }
    for (const load of this.#loads) {
      await load.stop()
      const { sent, succeeded, failures } = load.figures
      requests.served += succeeded
      requests.failed += sent - succeeded
      if (sent > succeeded) this.violations.push(`${sent - succeeded} requests failed: ${failures.join('; ')}`)
    }
    if (this.violations.length > 0) for (const waiter of this.#all) console.error(waiter.log())
    await Promise.all(this.#all.map(waiter => waiter.stop()))
    return requests
  }

  #write(waiter: StartedWaiter) {
    const body = JSON.stringify(helloService('changing', { version: `v${this.#writes++}` }))
    return waiter.request({ method: 'POST', path: '/token?token=changing', body })
  }
}
