import type { Millis } from '@waiter/base'

/** Nodes refuse each other's calls if their wall clocks differ by more than this. */
export const CLOCK_SKEW_MS_MAX = 60_000

/** What a host knows of the wall clock of a control node. */
export interface ClockReading {
  readonly nodeId: string
  readonly hostId: string
  /** How far that clock is ahead of this host's. It is 0 if the node accepts calls, and undefined if it is silent. */
  readonly aheadMs: Millis | undefined
}

type Answered = ClockReading & { readonly aheadMs: Millis }

/** Returns the readings that agree with each other and are more than half of all, or none. */
function findMajority(readings: readonly ClockReading[]): readonly Answered[] {
  const answered = readings.filter((one): one is Answered => one.aheadMs !== undefined)
  const groups = answered.map(({ aheadMs: fromMs }) =>
    answered.filter(({ aheadMs }) => fromMs <= aheadMs && aheadMs <= fromMs + CLOCK_SKEW_MS_MAX),
  )
  const [largest = []] = groups.sort((a, b) => b.length - a.length)
  return largest.length > readings.length / 2 ? largest : []
}

/**
 * Returns the voters to which a leader should hand over: a majority that refuses its clock and agrees on another one.
 * None of them has a reason to hand over again, because that majority accepts it.
 */
export function findBetterLeaders(voters: readonly ClockReading[]): readonly string[] {
  const majority = findMajority(voters)
  return majority.some(({ aheadMs }) => aheadMs === 0) ? [] : majority.map(({ nodeId }) => nodeId)
}

/**
 * Says which clocks are off, or returns undefined if no node refuses this host. A host counts once, under the name of
 * its first node that answers.
 *
 * @param readings those of other hosts
 */
export function describeClocks(ownNodeId: string, readings: readonly ClockReading[]): string | undefined {
  if (!readings.some(({ aheadMs }) => aheadMs)) return undefined
  const own = { nodeId: ownNodeId, hostId: '', aheadMs: 0 }
  const others = [...Map.groupBy(readings, ({ hostId }) => hostId).values()].map(
    nodes => nodes.find(({ aheadMs }) => aheadMs !== undefined) ?? nodes[0]!,
  )
  const hosts = [own, ...others]
  const majority: readonly ClockReading[] = findMajority(hosts)
  const isDecided = majority.length > 0
  const rightMs = majority[0]?.aheadMs ?? 0
  const sentences = hosts.flatMap(host => {
    const offMs = (host.aheadMs ?? rightMs) - rightMs
    if (offMs === 0 || majority.includes(host)) return []
    const name = host === own ? `${host.nodeId} (this host)` : host.nodeId
    const distance = `${Math.round(Math.abs(offMs) / 1_000)} s ${offMs > 0 ? 'ahead of' : 'behind'}`
    return `The clock of ${name} is ${distance} ${isDecided ? 'the clocks of most hosts' : `that of ${ownNodeId} (this host)`}.`
  })
  return `${sentences.join(' ')} Hosts refuse each other's calls while their clocks are more than 60 s apart. Synchronise them with NTP.`
}
