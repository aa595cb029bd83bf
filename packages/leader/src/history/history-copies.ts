import { type CancelTimer, type Clock, computeRetryMs, type Logger } from '@waiter/base'
import type { HistoryFolder, HistoryHosts, HistoryPeer } from '@waiter/protocol'
import { free } from './bytes.ts'
import { chooseKept, type HistoryFile, parseNames } from './file-plan.ts'
import { DamagedFile, readSegment } from './segment.ts'
import { TimeSlices } from './time-slices.ts'

const RETRY = { firstMs: 1_000, maxMs: 60_000 }
/** After this many failures in a row, only a new file or a change of members causes another try. */
const RETRIES_MAX = 10

interface Exchange {
  running?: Promise<void> | undefined
  /** True if files have changed since the running round began. */
  isDue: boolean
  failures: number
  cancelRetry?: CancelTimer
}

/**
 * Keeps the history files of the leader's host and of the other hosts equal. The leader does all the work: it takes the
 * files that it lacks, hands out those that a host lacks, and removes those that do not count. A host that is slow or
 * away delays no other.
 */
export class HistoryCopies {
  readonly #hosts: HistoryHosts
  readonly #clock: Clock
  readonly #log: Logger
  readonly #exchanges = new Map<string, Exchange>()
  readonly #slices: TimeSlices
  #isStopped = false

  constructor(hosts: HistoryHosts, clock: Clock, log: Logger) {
    this.#hosts = hosts
    this.#clock = clock
    this.#log = log
    this.#slices = new TimeSlices(clock)
  }

  /**
   * Resolves when each host has been tried. Never rejects.
   *
   * @param whom `all` includes the hosts that keep no copy, which may still have files from the time when they did
   */
  async exchange(whom: 'all' | 'keepers'): Promise<void> {
    const peers = this.#hosts.peers()
    for (const hostId of this.#exchanges.keys())
      if (!peers.some(peer => peer.hostId === hostId)) this.#exchanges.delete(hostId)
    await Promise.all(peers.filter(({ keeps }) => keeps || whom === 'all').map(({ hostId }) => this.#request(hostId)))
  }

  stop(): void {
    this.#isStopped = true
    for (const { cancelRetry } of this.#exchanges.values()) cancelRetry?.()
  }

  #request(hostId: string): Promise<void> {
    const exchange = this.#exchanges.getOrInsertComputed(hostId, () => ({ isDue: false, failures: 0 }))
    exchange.isDue = true
    exchange.running ??= this.#run(hostId, exchange).finally(() => {
      exchange.running = undefined
    })
    return exchange.running
  }

  async #run(hostId: string, exchange: Exchange): Promise<void> {
    exchange.cancelRetry?.()
    try {
      while (exchange.isDue && !this.#isStopped) {
        exchange.isDue = false
        const peer = this.#hosts.peers().find(one => one.hostId === hostId)
        if (peer !== undefined) await this.#round(peer)
        exchange.failures = 0
      }
    } catch (error) {
      if (this.#isStopped) return
      exchange.failures += 1
      if (exchange.failures > RETRIES_MAX) return
      if (exchange.failures === RETRIES_MAX)
        this.#log.warn({ err: error, hostId }, 'could not copy the statistics to or from a host')
      const delayMs = computeRetryMs(RETRY, exchange.failures - 1, Math.random)
      exchange.cancelRetry = this.#clock.schedule(delayMs, () => void this.#request(hostId))
    }
  }

  async #round({ folder: remote, keeps }: HistoryPeer): Promise<void> {
    const { local } = this.#hosts
    const nowMs = this.#clock.wallMs()
    const theirs = new Set(await remote.list())
    const ours = new Set(await local.list())
    const kept = chooseKept(parseNames(new Set([...ours, ...theirs])), nowMs)
    // Expired files go first, because the host may need their room. The sources of a merge wait for its copy.
    const beginsMs = Math.min(...kept.map(({ fromMs }) => fromMs))
    const unexpired = chooseKept(parseNames(theirs), nowMs).filter(({ toMs }) => toMs > beginsMs)
    await removeOthers(remote, theirs, unexpired)
    // The oldest file goes first. A host that becomes leader halfway then has no gap, which its merges would make final.
    for (const file of kept) {
      if (this.#isStopped) return
      if (!ours.has(file.name)) await this.#copy(file, remote, local)
      else if (keeps && !theirs.has(file.name)) await this.#copy(file, local, remote)
    }
    await removeOthers(remote, theirs, kept)
  }

  /** Copies a file. A damaged one is removed, so that the next round finds the files that it was merged from. */
  async #copy({ name, bytes, level }: HistoryFile, from: HistoryFolder, to: HistoryFolder): Promise<void> {
    const content = await from.read(name, 0, bytes)
    try {
      for (const _checked of readSegment(content)) await this.#slices.pause()
    } catch (error) {
      if (error instanceof DamagedFile) await from.remove([name])
      throw error
    }
    await to.write(name, content, level > 0)
    free(content)
  }
}

/** Removes all files except the kept ones from a folder, and from the set of its names. */
async function removeOthers(folder: HistoryFolder, names: Set<string>, kept: readonly HistoryFile[]): Promise<void> {
  const keptNames = new Set(kept.map(({ name }) => name))
  const others = parseNames(names).flatMap(({ name }) => (keptNames.has(name) ? [] : name))
  for (const name of others) names.delete(name)
  if (others.length > 0) await folder.remove(others)
}
