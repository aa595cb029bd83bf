import { type StartedWaiter, type StartWaiterOptions, startWaiter } from '@waiter/testkit'
import { unpackPrograms } from '../../../test/support/released.ts'
import type { Contestant } from './contestants.ts'

/** The last release without a learner. */
const RELEASE_ALONE = '0.3.0'

/** One Waiter of each release that the contestants need. All cases share them. */
export interface Waiters extends AsyncDisposable {
  of(contestant: Contestant): StartedWaiter
}

export async function startWaiters(contestants: readonly Contestant[], nodes: number): Promise<Waiters> {
  await using stack = new AsyncDisposableStack()
  const start = async (options: StartWaiterOptions) =>
    stack.use(await startWaiter({ ...options, args: ['--nodes', String(nodes)] }))
  const released = contestants.includes('alone') ? await start(unpackPrograms(RELEASE_ALONE).options) : undefined
  const current = contestants.some(name => name !== 'alone') ? await start({}) : undefined
  const started = stack.move()
  return {
    of: contestant => (contestant === 'alone' ? released : current)!,
    [Symbol.asyncDispose]: () => started.disposeAsync(),
  }
}
