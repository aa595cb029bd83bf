import type { KeyValueStore } from '@waiter/store/port'

/** A control process, as a holder of archives. The processes of one host share their archives. */
export interface Holder {
  readonly id: number
  readonly hostId: string
  readonly address: string
}

/** The control processes of the cluster, in the order of their ids. */
export interface Holders {
  readonly all: readonly Holder[]
  /** The ids of the voters. During a change of members there are two such sets, and each needs a majority. */
  readonly voterSets: readonly (readonly number[])[]
  /** The hosts whose control processes are all leaving the cluster. */
  readonly leavingHosts: readonly string[]
}

/** This control process as one of the holders. */
export interface HoldingMember {
  readonly id: number
  readonly hostId: string
  readonly store: KeyValueStore
  holders(): Holders
  /** Calls the listener when members, their addresses or their votes change. Returns a function that ends this. */
  onHoldersChange(listener: () => void): () => void
  /** Returns a number that changes with every write to the store. */
  revision(): number
}

/** A cluster keeps this many copies of each archive if it has that many hosts, even if fewer of them vote. */
const COPIES_MIN = 3

/** Returns true if these hosts have a majority of the voters. */
export function isMajority({ all, voterSets }: Holders, hosts: ReadonlySet<string>): boolean {
  const ids = new Set(all.filter(({ hostId }) => hosts.has(hostId)).map(({ id }) => id))
  return voterSets.every(voters => voters.filter(id => ids.has(id)).length > voters.length / 2)
}

/** Lists the hosts that have a voter. */
export function listVoterHosts({ all, voterSets }: Holders): readonly string[] {
  const voters = new Set(voterSets.flat())
  return [...new Set(all.filter(({ id }) => voters.has(id)).map(({ hostId }) => hostId))]
}

/** Lists the hosts that keep every archive: those with a voter, and further ones up to `COPIES_MIN`. */
export function listKeepingHosts(holders: Holders): readonly string[] {
  const stays = (host: string): boolean => !holders.leavingHosts.includes(host)
  const voting = listVoterHosts(holders).filter(stays)
  const candidates = new Set([...voting, ...holders.all.map(({ hostId }) => hostId).filter(stays)])
  return [...candidates].slice(0, Math.max(COPIES_MIN, voting.length))
}
