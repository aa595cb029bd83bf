import { alignPause, type CancelTimer, type Clock, type Millis } from '@waiter/base'
import type { MemberAddress } from '../generated/waiter/v1/cluster.ts'
import type { ClockReading } from './judge-clocks.ts'

/** Asks a control node how far its clock is ahead (see `ClockReading`). It never rejects. */
export type ReadClock = (address: string) => Promise<Millis | undefined>

export interface ClockWatchOptions {
  /** The nodes of this host share its clock, so they are not asked. */
  readonly hostId: string
  readonly listNodes: () => readonly Pick<MemberAddress, 'nodeId' | 'hostId' | 'grpc'>[]
  readonly read: ReadClock
  readonly onReadings: (readings: readonly ClockReading[]) => Promise<void> | void
  readonly intervalMs: Millis
  readonly clock: Clock
}

/** Compares this host's wall clock with those of control nodes, at once and then periodically. Returns what ends that. */
export function watchClocks({
  hostId: ownHostId,
  listNodes,
  read,
  onReadings,
  intervalMs,
  clock,
}: ClockWatchOptions): () => void {
  let cancel: CancelTimer | undefined
  let isStopped = false
  const compare = async (): Promise<void> => {
    const readings = await Promise.all(
      listNodes().map(async ({ nodeId, hostId, grpc }) => {
        if (hostId === ownHostId) return { nodeId, hostId, aheadMs: 0 }
        return { nodeId, hostId, aheadMs: grpc === '' ? undefined : await read(grpc) }
      }),
    )
    if (!isStopped) await onReadings(readings)
    if (!isStopped) cancel = clock.schedule(alignPause(clock, intervalMs), () => void compare())
  }
  void compare()
  return (): void => {
    isStopped = true
    cancel?.()
  }
}
