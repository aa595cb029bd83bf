import { setTimeout as delay } from 'node:timers/promises'
import type { Logger } from '@waiter/base'
import type { Settings } from '../config/schema.ts'
import type { ControlGroup } from './control-group.ts'
import type { RouterWorkers } from './router-workers.ts'

export interface DepartureParts {
  readonly routers: readonly { readonly workers: RouterWorkers }[]
  readonly controls: ControlGroup
  readonly settings: Settings
  readonly log: Logger
}

/** Returns how long a stop may wait for instances to move, or 0 if there is no other host. */
export function moveMsOf({ controls, settings }: Pick<DepartureParts, 'controls' | 'settings'>): number {
  const isOneOfSeveral = controls.hasOthers && !controls.isEmpty
  return isOneOfSeveral ? settings['scheduler-config'].hosts['move-timeout-ms'] : 0
}

/**
 * Drains this host before it stops: signals load balancers to avoid it, starts replacements for its instances on other
 * hosts, and drains the local instances. Resolves when that is done or times out. Requests are served until then.
 */
export async function depart({ routers, controls, settings, log }: DepartureParts): Promise<void> {
  const noticeMs = settings['shutdown-notice-ms']
  const moveMs = moveMsOf({ controls, settings })
  // Skip the drain if there is no time to wait for, or if the host has no routers. A host without routers has left the
  // cluster, and was drained then.
  if (routers.length === 0 || noticeMs + moveMs === 0) return
  for (const { workers } of routers) workers.send({ kind: 'drain', drains: true })
  const moved = moveMs === 0 ? undefined : controls.depart(moveMs)
  const [why] = await Promise.all([moved, delay(noticeMs)])
  if (why === 'too-late')
    log.warn(
      { moveMs },
      'timed out moving instances to other hosts (scheduler-config.hosts.move-timeout-ms); stopping the rest',
    )
}
