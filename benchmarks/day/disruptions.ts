import { existsSync } from 'node:fs'
import type { StartedWaiter } from '@waiter/testkit'
import { controlPidOf, seeLeader } from '../../test/support/control-nodes.ts'
import type { Outcome } from './clients.ts'

/** The last node's router is killed, and the first one takes the deployments. */
const KILLED_ROUTER = 2

export class Disruptions {
  /** The deployments that were refused. */
  readonly failed: string[] = []
  readonly #waiter: StartedWaiter
  readonly #nowMs: () => number
  /** The processes are named at the start, because the log keeps only its end. */
  readonly #controlPids: ReadonlyMap<string, number>
  readonly #routerPid: number
  #killedAtMs = Number.NaN

  constructor(waiter: StartedWaiter, nowMs: () => number) {
    this.#waiter = waiter
    this.#nowMs = nowMs
    this.#controlPids = new Map(waiter.nodes.map(({ id }) => [id, controlPidOf(waiter, id)]))
    const line = new RegExp(`"pid":(\\d+),"hostname":"[^"]*","name":"${waiter.nodes[KILLED_ROUTER]!.id}-router`)
    this.#routerPid = Number(line.exec(waiter.log())![1])
  }

  async deploy(token: string, description: object): Promise<void> {
    const post = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(description) }
    const { status, text } = await this.#waiter.request({ ...post, path: `/token?token=${token}` })
    if (status !== 200) this.failed.push(`deployment of ${token}: ${status} ${text.slice(0, 200)}`)
  }

  async killLeader(): Promise<void> {
    const { leaderId } = await seeLeader(this.#waiter, this.#waiter.port)
    process.kill(this.#controlPids.get(leaderId)!, 'SIGKILL')
  }

  killRouter(): void {
    this.#killedAtMs = this.#nowMs()
    process.kill(this.#routerPid, 'SIGKILL')
  }

  /**
   * A killed process keeps its sockets until the kernel has freed its memory, which takes long on full cores. Its
   * successor starts only when it has left `/proc`.
   */
  reachesVictim(router: number): boolean {
    return router === KILLED_ROUTER && existsSync(`/proc/${this.#routerPid}`)
  }

  wasOpenOnKilledRouter({ isOnVictim, atMs, waitMs }: Outcome): boolean {
    return isOnVictim && atMs + waitMs >= this.#killedAtMs
  }
}
