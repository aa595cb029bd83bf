import type { Logger } from '@waiter/base'
import { openReleaseRunner, type ReleaseRunner } from '@waiter/drivers/process'
import type { HostReleases, ReleaseRecord } from '@waiter/releases'
import { schedulerError } from '@waiter/schedulers'
import {
  findStepRun,
  privateIdentityOf,
  releaseStepOf,
  type ServiceDefinition,
  type StepRecord,
  STORE_PREFIXES,
} from '@waiter/services'
import type { ControlStart } from '../process/messages.ts'
import { createFindIdentity } from './open-host-scheduler.ts'
import { readConfirmed, type StoreWithCopy } from './read-confirmed.ts'

/** Opens the part of this host that unpacks and builds releases, with the accounts and limits of its instances. */
export function openHostRunner(
  message: ControlStart,
  releases: HostReleases,
  records: StoreWithCopy,
  log: Logger,
): ReleaseRunner {
  const settings = message.settings['scheduler-config'].process
  return openReleaseRunner({
    hostId: message.host.hostId,
    dataDir: message.schedulerDirectory,
    releases,
    findRecord: async id => {
      const entry = await records.store.get(STORE_PREFIXES.releases + id)
      return entry && (JSON.parse(entry.value) as ReleaseRecord)
    },
    findStepFiles: definition => findStepFiles(records, definition),
    findIdentity: createFindIdentity(message),
    buildMsMax: settings['build-timeout-secs'] * 1000,
    openFiles: message.openFiles,
    ...(settings.cgroups ? {} : { cgroupPlace: null }),
    log,
  })
}

async function findStepFiles(records: StoreWithCopy, { core }: ServiceDefinition): Promise<string | undefined> {
  const token = core['release-cmd'] === undefined ? undefined : privateIdentityOf(core)?.token
  if (token === undefined) return undefined
  const { text, isConfirmed } = await readConfirmed(records, STORE_PREFIXES.releaseSteps + token)
  const run = findStepRun(text === undefined ? undefined : (JSON.parse(text) as StepRecord), releaseStepOf(core)?.key)
  if (isConfirmed || run?.state === 'succeeded') return run?.files
  throw schedulerError('WTR_START_FAILED', `The release step of ${token} is unknown while the cluster has no leader.`)
}
