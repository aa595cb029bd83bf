import type { Clock, Logger } from '@waiter/base'
import { type Holders, listKeepingHosts } from '../decide/release-holders.ts'
import { BackgroundJob } from './background-job.ts'
import type { ReleasePeers } from './release-peers.ts'
import type { ReleaseRecords } from './release-records.ts'

export interface ReleaseHandoverOptions {
  readonly holders: () => Holders
  readonly records: ReleaseRecords
  readonly peers: ReleasePeers
  readonly clock: Clock
  readonly log: Logger
}

/** Keeps a leaving host in the cluster until each of its archives is on a host that stays. The leader runs it. */
export class ReleaseHandover {
  readonly #options: ReleaseHandoverOptions
  readonly #hosts = new Map<string, { readonly job: BackgroundJob; isDone: boolean }>()

  constructor(options: ReleaseHandoverOptions) {
    this.#options = options
  }

  /** Returns true if the host may be removed. The first call for a host starts the copies. */
  mayLeave(host: string): boolean {
    const { holders, clock, log } = this.#options
    const { leavingHosts } = holders()
    for (const [known, { job }] of this.#hosts) {
      if (leavingHosts.includes(known)) continue
      job.stop()
      this.#hosts.delete(known)
    }
    // A host keeps its archives while one of its control nodes stays.
    if (!leavingHosts.includes(host)) return true
    const known = this.#hosts.get(host)
    if (known !== undefined) return known.isDone
    const run = async (): Promise<undefined> => {
      await this.#copyAway(host)
      state.isDone = true
    }
    const failure = 'a leaving host has the only copy of a release, and stays until another host can store it'
    const state = { job: new BackgroundJob({ run, failure, clock, log }), isDone: false }
    this.#hosts.set(host, state)
    state.job.request()
    return false
  }

  stop(): void {
    for (const { job } of this.#hosts.values()) job.stop()
  }

  async #copyAway(host: string): Promise<void> {
    const { holders, peers } = this.#options
    const records = await this.#options.records.list()
    if (records.size === 0) return
    // A host that does not answer has nothing to hand over, and cannot take anything.
    const listHeld = (one: string) => peers.listHeld(one, [...records.keys()]).catch(() => [])
    const heirs = listKeepingHosts(holders())
    const [own = [], ...others] = await Promise.all([host, ...heirs].map(listHeld))
    const safe = new Set(others.flat())
    for (const [id, { bytes }] of records)
      if (own.includes(id) && !safe.has(id)) await Promise.any(heirs.map(heir => peers.copy(heir, { id, bytes })))
  }
}
