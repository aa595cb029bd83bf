import type { Logger } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import { removeWhenEmpty } from './cgroups.ts'
import type { Members } from './members.ts'
import type { ProcessTree } from './process-tree.ts'
import { stopTree } from './stop-tree.ts'

/** How long killed processes may take to exit. Only one that is stuck in the kernel takes longer. */
const KILL_MS_MAX = 10_000

/** Ends all processes of a build or a task, and removes their cgroup. */
export async function endTree(tree: ProcessTree, members: Members, log: Logger, graceMs = 0): Promise<void> {
  const giveUpAtMs = performance.now() + graceMs + KILL_MS_MAX
  const isClosed = (): boolean => performance.now() > giveUpAtMs
  const isEnded = await stopTree(tree, graceMs, { findMembers: members.of, clock: systemClock, log, isClosed })
  if (!isEnded) log.error({ sandbox: tree.sandbox }, 'some processes of a build survived SIGKILL')
  if (tree.cgroup != null) await removeWhenEmpty(tree.cgroup, log)
}
