import type { Logger } from '@waiter/base'
import { openReleaseRunner, type ReleaseRunner } from '@waiter/drivers/process'
import type { HostReleases, ReleaseRecord } from '@waiter/releases'
import { STORE_PREFIXES } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store'
import type { ControlStart } from '../process/messages.ts'
import { createFindIdentity } from './open-host-scheduler.ts'

/** Opens the part of this host that unpacks and builds releases, with the accounts and limits of its instances. */
export function openHostRunner(
  message: ControlStart,
  releases: HostReleases,
  store: KeyValueStore,
  log: Logger,
): ReleaseRunner {
  const settings = message.settings['scheduler-config'].process
  return openReleaseRunner({
    hostId: message.host.hostId,
    dataDir: message.schedulerDirectory,
    releases,
    findRecord: async id => {
      const entry = await store.get(STORE_PREFIXES.releases + id)
      return entry && (JSON.parse(entry.value) as ReleaseRecord)
    },
    findIdentity: createFindIdentity(message),
    buildMsMax: settings['build-timeout-secs'] * 1000,
    openFiles: message.openFiles,
    ...(settings.cgroups ? {} : { cgroupPlace: null }),
    log,
  })
}
