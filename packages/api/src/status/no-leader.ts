import { WaiterError } from '@waiter/base'

const EFFECTS =
  'Running instances serve, but none starts or stops. A leader needs more than half of the control nodes, so bring back those that are down. `waiter cluster members` lists the nodes.'

/** The warning beside the last known states. */
export const NO_LEADER: string = `The leader does not answer. States and figures may be out of date. ${EFFECTS}`

/**
 * Creates the error of a router that knows no states.
 *
 * @param clockProblem replaces the usual advice, because no node need be down
 * @param disks the warnings of full disks, which may be the cause
 */
export function noLeaderError(cause?: unknown, clockProblem?: string, disks: readonly string[] = []): WaiterError {
  const message = `The leader does not answer, so the state of services is unknown. ${clockProblem ?? EFFECTS}`
  return new WaiterError([...disks, message].join(' '), {
    code: 'WTR_CONTROL_UNREACHABLE',
    status: 503,
    retryable: true,
    cause,
  })
}
