import { createPrng } from '@waiter/base'
import type { LeaderLink, SuccessionRequest } from '@waiter/protocol'
import {
  createServicesConfig,
  type Entitlements,
  RolloutReader,
  type RolloutRecord,
  type TokenRecord,
  type WithdrawalRecord,
} from '@waiter/services'
import { DEFAULT_EJECTION } from '@waiter/slots'
import { ReferenceRecorder } from '../../src/services/reference-recorder.ts'
import { ServiceTable } from '../../src/services/service-table.ts'
import { VersionChooser } from '../../src/versions/version-chooser.ts'

/** A chooser of versions with everything around it in the test's hands. */
export function createVersions(entitlements: Entitlements, nowMs: () => number = Date.now) {
  const references = new ReferenceRecorder()
  const wanted: SuccessionRequest[] = []
  const withdrawals = new Map<string, WithdrawalRecord>()
  const tokens = new Map<string, TokenRecord>()
  const stored = new Map<string, RolloutRecord>()
  const rollouts = new RolloutReader({
    findToken: name => tokens.get(name),
    findStored: name => stored.get(name),
    findWithdrawals: name => withdrawals.get(name),
    config: createServicesConfig(),
    wallMs: nowMs,
  })
  const link: { leader: LeaderLink['leader']; wantSuccession: LeaderLink['wantSuccession'] } = {
    leader: { isConnected: true, leaderId: 'node-1', term: 1 },
    wantSuccession: request => {
      wanted.push(request)
    },
  }
  const table = createTable(references)
  const versions = new VersionChooser({
    table,
    findRollout: token => rollouts.find(token),
    entitlements,
    references,
    leader: () => link,
    clocks: { nowMs, wallMs: nowMs },
  })
  table.onServiceChange = serviceId => versions.serviceChanged(serviceId)
  return { versions, table, references, wanted, withdrawals, tokens, stored, link }
}

export function createTable(references: ReferenceRecorder = new ReferenceRecorder()): ServiceTable {
  return new ServiceTable({
    ejection: DEFAULT_EJECTION,
    random: createPrng(1),
    onInstanceRetired: () => undefined,
    references,
  })
}
