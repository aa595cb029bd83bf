import type { Logger } from '@waiter/base'
import { GossipNode } from '@waiter/gossip/node'
import type { RouterGossip } from '@waiter/router'
import type { RouterStart } from '../process/messages.ts'
import { unlessLate } from '../unless-late.ts'

/** The retry delay after gossip fails to start. The cause may be temporary, such as a lack of ports or memory. */
const RETRY_MS = 30_000
/** The timeout for leaving the gossip group. The leave message reaches the other members within half a second. */
const LEAVE_MS_MAX = 2_000

/** This process's membership in the gossip group. */
export interface KeptGossip {
  /** Returns the gossip address, or an empty string while gossip is not running. */
  address(): string
  /** Announces the departure and stops gossip. */
  stop(): Promise<void>
}

/** Keeps a router in the gossip group. It never throws, because a router can serve without gossip. */
export async function keepGossip(
  message: RouterStart,
  gossip: RouterGossip,
  log: Logger,
  onChange = (): void => undefined,
): Promise<KeptGossip> {
  let node: GossipNode | undefined
  let timer: NodeJS.Timeout | undefined
  let isStopped = false
  const retry = (): void => {
    node = undefined
    gossip.quit()
    if (isStopped) return
    clearTimeout(timer)
    timer = setTimeout(() => void start(), RETRY_MS)
    timer.unref()
  }
  const start = async (): Promise<void> => {
    try {
      const started = await GossipNode.start({
        ...nodeOptionsOf(message),
        log,
        onRow: id => {
          gossip.onRow(id)
          onChange()
        },
        onMember: change => gossip.onMember(change),
        onFailed: retry,
      })
      if (isStopped) return await started.stop()
      node = started
      gossip.join(started)
    } catch (error) {
      log.error({ err: error, retryMs: RETRY_MS }, 'cannot start gossip; serving without it and retrying')
      retry()
    }
  }
  await start()
  return {
    address: () => node?.address ?? '',
    stop: async () => {
      isStopped = true
      clearTimeout(timer)
      gossip.stop()
      if (node !== undefined) await unlessLate(node.leave(), LEAVE_MS_MAX, () => undefined)
      await node?.stop()
    },
  }
}

function nodeOptionsOf({ nodeId, seat, settings, clusterSecrets, gossipBind, host }: RouterStart) {
  const config = settings['gossip-config']
  return {
    // The id stays the same across restarts, so that other members immediately replace the old process with the new one.
    id: `${nodeId}-worker-${seat}`,
    bind: gossipBind,
    advertisedHost: host.advertise,
    secrets: clusterSecrets,
    cluster: settings['cluster-config'].name,
    settings: {
      probeIntervalMs: config['probe-interval-ms'],
      probeTimeoutMs: config['probe-timeout-ms'],
      suspicionMultiplier: config['suspicion-multiplier'],
      rowIntervalMs: config['row-interval-ms'],
      pushPullIntervalMs: config['full-exchange-interval-ms'],
    },
  }
}
