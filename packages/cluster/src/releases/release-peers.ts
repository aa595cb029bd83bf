import { WaiterError } from '@waiter/base'
import type { HeldReleases } from '@waiter/protocol/releases'
import { type ReleaseId, releaseUnavailable } from '@waiter/releases'
import { type Holder, type Holders, isMajority, listVoterHosts } from '../decide/release-holders.ts'

export interface ReleasePeersOptions {
  readonly hostId: string
  readonly holders: () => Holders
  readonly connect: (address: string) => HeldReleases
}

/** An archive to copy. */
export interface Archive {
  readonly id: ReleaseId
  readonly bytes: number
}

/** Calls to the archives of the cluster's hosts. */
export class ReleasePeers {
  readonly #options: ReleasePeersOptions

  constructor(options: ReleasePeersOptions) {
    this.#options = options
  }

  /**
   * Makes the other hosts with voters download an archive from this process, whose address is `source`. It resolves
   * when a majority of the voters have it, counting those of this host. The other downloads continue.
   *
   * @throws WaiterError WTR_NO_SPACE or WTR_RELEASE_UNAVAILABLE as soon as a majority is out of reach
   */
  copyToMajority(archive: Archive, source: string): Promise<void> {
    const { hostId } = this.#options
    const holders = this.#options.holders()
    const done = new Set([hostId])
    const possible = new Set([hostId, ...listVoterHosts(holders)])
    const errors: unknown[] = []
    return new Promise((resolve, reject) => {
      const judge = (): void => {
        if (isMajority(holders, done)) resolve()
        else if (!isMajority(holders, possible)) reject(noMajority(errors))
      }
      for (const host of [...possible].filter(other => other !== hostId))
        void this.copy(host, archive, source)
          .then(
            () => done.add(host),
            error => {
              errors.push(error)
              possible.delete(host)
            },
          )
          .then(judge)
      judge()
    })
  }

  /** Makes a host download an archive from the address `source`. Without one, the host searches for it. */
  copy(host: string, { id, bytes }: Archive, source = ''): Promise<void> {
    return this.#ask(host, held => held.copy({ id, bytes, source }))
  }

  /** Returns those of the releases whose archive the host has. */
  listHeld(host: string, ids: readonly ReleaseId[]): Promise<readonly ReleaseId[]> {
    return this.#ask(host, held => held.listHeld(ids))
  }

  /**
   * Finds another control process that has each archive. It asks the voters' hosts first, and does not wait for slow
   * hosts once it has found all archives.
   *
   * @param skipped the addresses that must not be asked
   * @returns an address for each release that was found
   */
  async locate(ids: readonly ReleaseId[], skipped: readonly string[] = []): Promise<ReadonlyMap<ReleaseId, string>> {
    const { hostId, connect } = this.#options
    const holders = this.#options.holders()
    const voting = listVoterHosts(holders)
    const others = holders.all.filter(one => one.hostId !== hostId && !skipped.includes(one.address))
    const found = new Map<ReleaseId, string>()
    const complete = Promise.withResolvers<void>()
    const ask = async ({ address }: Holder): Promise<void> => {
      for (const id of await connect(address).listHeld(ids)) if (!found.has(id)) found.set(id, address)
      if (found.size === ids.length) complete.resolve()
    }
    for (const votes of [true, false]) {
      if (found.size === ids.length) break
      const asked = others.filter(one => voting.includes(one.hostId) === votes)
      await Promise.race([complete.promise, Promise.allSettled(asked.map(ask))])
    }
    return found
  }

  /** Calls the control processes of a host in turn, until one of them answers. */
  async #ask<T>(host: string, call: (held: HeldReleases) => Promise<T>): Promise<T> {
    let failure: unknown = releaseUnavailable(`The address of the host ${host} is not known.`)
    for (const { address } of this.#options.holders().all.filter(({ hostId }) => hostId === host)) {
      try {
        return await call(this.#options.connect(address))
      } catch (error) {
        if (isNoSpace(error)) throw error
        failure = error
      }
    }
    throw failure
  }
}

function noMajority(errors: readonly unknown[]): unknown {
  const why = 'Too few hosts have stored the release: most control nodes must be reachable. See: waiter cluster members'
  return errors.find(isNoSpace) ?? releaseUnavailable(why, errors[0])
}

function isNoSpace(error: unknown): boolean {
  return error instanceof WaiterError && error.code === 'WTR_NO_SPACE'
}
