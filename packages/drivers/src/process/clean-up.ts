import { execFile } from 'node:child_process'
import type { Logger } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import { removeWhenEmpty } from './cgroups.ts'
import type { Members } from './members.ts'
import type { ProcessTree } from './process-tree.ts'
import { stopTree } from './stop-tree.ts'

/** How long killed processes may take to exit. Only one that is stuck in the kernel takes longer. */
const KILL_MS_MAX = 10_000
/** Root needs no second attempt. Other users cannot empty a read-only directory, such as Go's module cache. */
const REMOVE = 'rm -rf -- "$1" || { [ "$(id -u)" != 0 ] && chmod -R u+rwX -- "$1" && rm -rf -- "$1"; }'

/** Ends all processes of a build or a task, and removes their cgroup. */
export async function endTree(tree: ProcessTree, members: Members, log: Logger, graceMs = 0): Promise<void> {
  const giveUpAtMs = performance.now() + graceMs + KILL_MS_MAX
  const isEnded = await stopTree(tree, graceMs, {
    findMembers: members.of,
    clock: systemClock,
    log,
    exited: new Promise(() => undefined),
    isClosed: () => performance.now() > giveUpAtMs,
  })
  if (!isEnded) log.error({ sandbox: tree.sandbox }, 'some processes of a build survived SIGKILL')
  if (tree.cgroup != null) await removeWhenEmpty(tree.cgroup, log)
}

/** Removes a directory in the background. Unlike Node's `rm`, the program cannot be led astray by swapping in a link. */
export function removeTree(path: string, log: Logger): void {
  execFile('/bin/sh', ['-c', REMOVE, 'sh', path], { env: { PATH: process.env['PATH'] } }, cause => {
    if (cause !== null) log.warn({ path, cause: String(cause) }, 'cannot remove the files of a release')
  })
}
