import { setTimeout as pause } from 'node:timers/promises'
import type { RedisServer, SentinelGroup } from '@waiter/testkit/redis'

/** The Sentinel fails over after this silence. Short faults end before it. */
export const DOWN_AFTER_MS = 3_000
const SHORT_MS = 1_000

interface Servers {
  readonly group: SentinelGroup
  readonly primary: RedisServer
  readonly replica: RedisServer
}

/** Each fault ends with both servers running. */
export const FAULTS: Readonly<Record<string, (servers: Servers) => Promise<void>>> = {
  'break-connections': async ({ primary }) => {
    const BREAKS = 10
    for (let count = 0; count < BREAKS; count++) {
      await primary.call('CLIENT', 'KILL', 'TYPE', 'normal')
      await pause(SHORT_MS / BREAKS)
    }
  },
  'kill-and-restart': ({ primary }) => primary.restart(),
  pause: async ({ primary }) => {
    primary.pause()
    await pause(SHORT_MS)
    primary.resume()
  },
  'kill-and-fail-over': async ({ group, primary, replica }) => {
    await primary.kill()
    await group.promoted(replica)
    await primary.restart()
  },
  'pause-and-fail-over': async ({ group, primary, replica }) => {
    primary.pause()
    await group.promoted(replica)
    primary.resume()
  },
  'lose-last-second': async ({ group, primary, replica }) => {
    replica.pause()
    await primary.call('CLIENT', 'KILL', 'TYPE', 'replica')
    await pause(SHORT_MS)
    await primary.kill()
    replica.resume()
    await group.promoted(replica)
    await primary.restart()
  },
}
