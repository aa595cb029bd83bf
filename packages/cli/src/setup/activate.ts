import { lstatSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { SERVER_CONFIG } from './first-files.ts'
import { execute, type Machine, type Step } from './machine.ts'

export const CURRENT = '/opt/waiter/current'
export const PREVIOUS = '/opt/waiter/previous'
const DATA = '/var/lib/waiter'
/**
 * Waiter's supervisor process recreates this socket when Waiter is ready, so setup watches it to detect a successful
 * start.
 */
const RELOAD_SOCKET = `${DATA}/run/reload`
/** How long to wait for Waiter to start. This is twice as long as Waiter itself waits for its first leader. */
const START_MS_MAX = 60_000
const LOOK_MS = 250

/**
 * Switches to a release. If Waiter fails to start with it, the symlink is reverted, so that a reboot starts the working
 * release.
 */
export function activationStep(machine: Machine, release: string, { restarts }: { restarts: boolean }): Step {
  const start = restarts ? 'start or restart Waiter, which stops all instances' : 'start or reload Waiter'
  const former = machine.readLink(CURRENT)
  const previous = machine.readLink(PREVIOUS)
  return {
    text: `point ${CURRENT} to ${release}${machine.isBooted ? `, and ${start}` : ''}`,
    run: async () => {
      if (former !== undefined && former !== release) machine.link(PREVIOUS, former)
      machine.link(CURRENT, release)
      try {
        if (machine.isBooted) await startOrReload(restarts)
      } catch (error) {
        if (former !== undefined) machine.link(CURRENT, former)
        if (previous !== undefined) machine.link(PREVIOUS, previous)
        throw new Error(`${(error as Error).message.trim()}\njournalctl -u waiter shows the reason.`, { cause: error })
      }
    },
  }
}

async function startOrReload(restarts: boolean): Promise<void> {
  if (!restarts && isActive()) {
    execute('systemctl', 'reload', 'waiter.service')
    return
  }
  // A reload checks the configuration by itself. A restart would do so only after it has stopped the instances.
  if (isActive()) execute(`${CURRENT}/bin/waiter`, 'up', '--check', '--config', SERVER_CONFIG, '--data-dir', DATA)
  const lookAtSocket = (): number | undefined => lstatSync(RELOAD_SOCKET, { throwIfNoEntry: false })?.ctimeMs
  const stale = lookAtSocket()
  execute('systemctl', 'restart', 'waiter.service')
  for (let waitedMs = 0; waitedMs < START_MS_MAX && isActive(); waitedMs += LOOK_MS) {
    if ((lookAtSocket() ?? stale) !== stale) return
    await delay(LOOK_MS)
  }
  throw new Error('Waiter did not become ready.')
}

function isActive(): boolean {
  const state = execute('systemctl', 'show', '--property=ActiveState', '--value', 'waiter.service').trim()
  return state === 'active' || state === 'reloading'
}
