import type { Logger } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import { createClockReader, describeClocks, type MemberAddress, type NodeAuth, watchClocks } from '@waiter/protocol'
import type { RouterStart } from '../process/messages.ts'

const COMPARE_MS = 5_000

/**
 * Finds out which host's clock is off, for the status. A router asks by itself, because it may reach no control node
 * if its own clock is the wrong one.
 */
export function watchHostClocks(
  { nodeId, host: { hostId } }: RouterStart,
  listControls: () => readonly MemberAddress[],
  auth: NodeAuth,
  log: Logger,
): { findProblem(): string | undefined; close(): void } {
  const reader = createClockReader(auth)
  let problem: string | undefined
  const stop = watchClocks({
    hostId,
    listNodes: () => listControls().filter(control => control.hostId !== hostId),
    read: reader.read,
    intervalMs: COMPARE_MS,
    clock: systemClock,
    onReadings: readings => {
      const before = problem
      problem = describeClocks(nodeId, readings)
      if (before === undefined && problem !== undefined) log.warn({ problem }, 'the clocks of the hosts differ')
    },
  })
  return {
    findProblem: () => problem,
    close: () => {
      stop()
      reader.close()
    },
  }
}
