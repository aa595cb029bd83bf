import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Logger } from '@waiter/base'
import { replaceFile } from '@waiter/base/node'
import { isLoopback } from './config/loopback.ts'

const SETTLE_MS = 1_000
const OTHERS_MAX = 16

interface RouterListOptions {
  readonly directory: string
  readonly nodeId: string
  readonly advertise: string
  /** Empty for a node without routers. */
  readonly ownUrl: string
  readonly listUrls: () => readonly string[]
  readonly log: Logger
}

/**
 * Tells the relays of this host's links where routers are. The node's file has its own URL, and then those of routers on
 * other hosts. It outlasts the router, because that is when relays need the others.
 *
 * @returns a function to call when the routers may have changed
 */
export function keepRouterList({ directory, nodeId, advertise, ownUrl, listUrls, log }: RouterListOptions): () => void {
  // If this host advertises a loopback address, all hosts are on this machine.
  const isReachable = (url: string): boolean =>
    isLoopback(advertise) || !isLoopback(new URL(url).hostname.replace(/^\[|]$/g, ''))
  let written = ''
  let isDue = false
  const write = (): void => {
    isDue = false
    const others = listUrls().filter(url => url !== ownUrl && isReachable(url))
    const text = [ownUrl, ...[...new Set(others)].sort().slice(0, OTHERS_MAX)].join('\n')
    if (text === written || text === '') return
    try {
      mkdirSync(directory, { recursive: true, mode: 0o700 })
      replaceFile(join(directory, `${nodeId}.txt`), text, { mode: 0o600, isDurable: false })
      written = text
    } catch (err) {
      log.warn({ err, directory }, 'cannot tell the links of this host where the routers are')
    }
  }
  write()
  return () => {
    if (!isDue) setTimeout(write, SETTLE_MS).unref()
    isDue = true
  }
}
