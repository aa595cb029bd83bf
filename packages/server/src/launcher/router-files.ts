import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { hasErrorCode, type Logger } from '@waiter/base'

/** Keeps the relays of links from trying the routers of nodes that this host no longer has. */
export function removeRouterFiles(directory: string, isGone: (nodeId: string) => boolean, log: Logger): void {
  try {
    for (const name of readdirSync(directory))
      if (name.endsWith('.txt') && isGone(name.slice(0, -'.txt'.length))) rmSync(join(directory, name), { force: true })
  } catch (err) {
    if (!hasErrorCode(err, 'ENOENT')) log.warn({ err, directory }, 'cannot remove the files of former routers')
  }
}
