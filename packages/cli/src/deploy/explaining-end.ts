import { WaiterError } from '@waiter/base'
import type { Io } from '../io.ts'
import { OVERTAKEN } from './turn.ts'

/** The exit code of a shell command that SIGINT has ended. */
const INTERRUPTED = 130
/** The statuses for a token that is invalid, forbidden or changed, or that a node of the cluster would not understand. */
const REFUSALS: readonly unknown[] = [400, 403, 409, 412]

/**
 * Runs a step. If the step throws or the user presses Ctrl-C, `state` tells the user what became of the token.
 * @param beforeExit runs after Ctrl-C, and the step's result is ignored from then on
 * @param ifRefused replaces `state` if the cluster has refused what the step has sent
 */
export async function explainingEnd<Result>(
  io: Io,
  state: string,
  step: () => Promise<Result>,
  beforeExit?: () => Promise<void>,
  ifRefused: string | (() => string) = state,
): Promise<Result> {
  let exit: Promise<never> | undefined
  const interrupt = (): void => {
    if (exit !== undefined) process.exit(INTERRUPTED)
    io.err(`waiter: Interrupted. ${state}`)
    exit = Promise.resolve(beforeExit?.()).then(() => process.exit(INTERRUPTED))
  }
  process.on('SIGINT', interrupt)
  try {
    return await step()
  } catch (error) {
    // A deployment that is out of date does not go on, and its message says what became of the token.
    if (!(error instanceof WaiterError) || error.code === OVERTAKEN) throw error
    const { code, status, details } = error
    const ending = REFUSALS.includes(status) ? ifRefused : state
    const end = typeof ending === 'string' ? ending : ending()
    throw new WaiterError(`${error.message}\n${end}`, { code, status, details, cause: error })
  } finally {
    await exit
    process.off('SIGINT', interrupt)
  }
}
