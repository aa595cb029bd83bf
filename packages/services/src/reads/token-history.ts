import { ok, type Result } from '@waiter/base'
import { hideEnv } from '../access/visible-env.ts'
import type { PreviousToken } from '../model/token.ts'
import type { Descriptor, DescriptorError } from '../request/descriptor.ts'
import { type ResolveInput, resolveDescriptor } from '../request/resolve-descriptor.ts'
import { formatIsoTime } from '../values/iso-time.ts'
import type { JsonObject } from '../values/json.ts'
import { formerVersions, latestUpdateMs } from '../versions/former-versions.ts'
import type { FindRollout } from '../versions/rollout-record.ts'
import { findWithdrawal } from '../versions/withdrawal.ts'
import type { WithdrawalCode } from '../versions/withdrawal-record.ts'

/** One element of the response of `GET /token-history`. */
export interface TokenHistoryEntry {
  readonly 'service-description': JsonObject
  readonly 'service-id': string
  /** The kind of component that changed, which is always a token. */
  readonly 'source-component': 'token'
  readonly 'update-time': string | null
  /** Why this version was withdrawn, if it was. */
  readonly withdrawn?: { readonly code: WithdrawalCode; readonly reason: string; readonly time: string }
}

/** The default number of entries in `GET /token-history`. */
export const TOKEN_HISTORY_LENGTH_DEFAULT = 10

export interface TokenHistoryOptions {
  /** Returns true if the requester may read the values of this version's variables. */
  readonly mayRead: (version: PreviousToken) => boolean
  readonly lengthMax: number
  readonly findRollout: FindRollout
}

/** Renders a token's history, newest first. Versions that do not describe a complete, valid service are omitted. */
export function renderTokenHistory(
  input: ResolveInput,
  options: TokenHistoryOptions,
): Result<readonly TokenHistoryEntry[], DescriptorError> {
  const latest = resolveDescriptor(input)
  if (!latest.ok) return latest
  const { lengthMax } = options
  const entries = [renderEntry(latest.value, options)]
  for (const { descriptor } of formerVersions(latest.value, input)) {
    if (entries.length >= lengthMax) break
    entries.push(renderEntry(descriptor, options))
  }
  return ok(entries.slice(0, lengthMax))
}

function renderEntry(descriptor: Descriptor, { mayRead, findRollout }: TokenHistoryOptions): TokenHistoryEntry {
  const { core, serviceId, discovery } = descriptor
  const isReader = discovery.records.length > 0 && discovery.records.every(({ record }) => mayRead(record))
  const updatedMs = latestUpdateMs(descriptor)
  const withdrawn = findWithdrawal(descriptor, findRollout)
  return {
    'service-description': {
      ...(isReader ? core : hideEnv(core)),
      ...(core.image === undefined ? {} : { 'image-effective': core.image }),
      ...(core.version === undefined ? {} : { 'version-effective': core.version }),
    },
    'service-id': serviceId,
    'source-component': 'token',
    'update-time': updatedMs === undefined || Number.isNaN(updatedMs) ? null : formatIsoTime(updatedMs),
    ...(withdrawn === undefined
      ? {}
      : { withdrawn: { code: withdrawn.code, reason: withdrawn.reason, time: formatIsoTime(withdrawn.atMs) } }),
  }
}
