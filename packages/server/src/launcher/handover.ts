import { WORKERS_MAX } from '../count-workers.ts'
import type { HostContext } from '../process/messages.ts'
import type { Predecessor } from '../reload/protocol.ts'
import type { Handover } from '../reload/supervisor-link.ts'
import type { DataDirectory } from './data-directory.ts'
import type { DepartureParts } from './departure.ts'
import { portOf, type RouterAddresses } from './router-workers.ts'

interface HandoverParts extends DepartureParts, Pick<Handover, 'noteRouterEnded'> {
  readonly host: HostContext
  readonly data: DataDirectory
  readonly addresses: readonly RouterAddresses[]
  readonly predecessor?: Predecessor | undefined
}

/**
 * Returns the offset that this launcher adds to its routers' worker numbers. During a reload the old and the new
 * launcher run side by side, so they alternate between two ranges to keep the numbers distinct.
 */
export function workerOffsetAfter(predecessor: Predecessor | undefined): number {
  return predecessor?.seatOffset === 0 ? WORKERS_MAX : 0
}

/** Creates the steps that this host runs when its supervisor replaces it. */
export function createHandover(parts: HandoverParts): Handover {
  const { routers, controls, data, log, noteRouterEnded } = parts
  const graceMs = parts.settings['shutdown-grace-ms']
  return {
    self: {
      startId: parts.host.startId,
      seatOffset: workerOffsetAfter(parts.predecessor),
      ports: parts.addresses.flatMap(node => [node.http, node.https, node.public].map(portOf)),
    },
    noteRouterEnded,
    suspend: async () => {
      log.info({}, 'reloading; stopping the control processes')
      await controls.suspend(graceMs)
      data.release()
    },
    resume: async () => {
      log.warn({}, 'reload failed; restarting the old control processes')
      data.retake()
      await controls.start()
    },
    retire: async onRouterEnded => {
      log.info({ graceMs }, 'the new routers are serving; draining the old routers')
      await Promise.all(routers.map(({ workers }) => workers.retire(graceMs, onRouterEnded)))
    },
  }
}
