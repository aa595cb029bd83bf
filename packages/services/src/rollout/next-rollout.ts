import type { Millis, ServiceId } from '@waiter/base'
import type { ServicesConfig } from '../config.ts'
import { type PreviousToken, previousOf, type TokenRecord, writesOf } from '../model/token.ts'
import { tokenEtag } from '../tokens/token-etag.ts'
import { pickEditable, truncateHistory } from '../tokens/token-record.ts'
import { canonicalJson, type JsonObject } from '../values/json.ts'
import {
  descriptionKey,
  isLatestWithdrawn,
  isSettled,
  keyWithoutSecrets,
  OVERTIME_MS,
  type RecordedVersion,
  type RolloutRecord,
  splitsTraffic,
  usesFallback,
} from '../versions/rollout-record.ts'
import { WITHDRAWALS_PER_TOKEN_MAX, type WithdrawalRecord } from '../versions/withdrawal.ts'
import type { Withdrawal } from '../versions/withdrawal-record.ts'
import { allowsWithdrawal, barsWayBack, mayGoBack } from './going-back.ts'
import { findLeftWrites } from './rolled-back.ts'

/** The limit on the etags that are kept for each version, on the services of a takeover, and on failed starts. */
const IDS_MAX = 32
/** How many of the newest withdrawals keep their write. A write may have 64 KiB, and a stored value 1 MiB. */
const WITHDRAWN_WRITES_MAX = 5
/** A write that was the newest for this long without being recorded was made under a leader of an earlier release. */
const UNRECORDED_MS = 10_000

/** An event that the leader has observed. */
export type RolloutObservation =
  /** A service of the write with this etag is healthy, and large enough to get its requests. */
  | { readonly kind: 'serving'; readonly etag: string; readonly serviceId: ServiceId }
  /** No instance of a service of the write with this etag can start. */
  | { readonly kind: 'not-starting'; readonly etag: string }
  /** The start of the write with this etag has changed a store, or may have if `file` is empty. */
  | { readonly kind: 'changed-data'; readonly etag: string; readonly file: string }
  /** A service was judged bad. */
  | { readonly kind: 'bad'; readonly withdrawal: Withdrawal }

export interface RolloutInput {
  /** The last known record. It may lag behind the token by any number of writes. */
  readonly record: RolloutRecord | undefined
  /** The stored token with its history, even if it is marked as deleted. */
  readonly token: TokenRecord | undefined
  /** The token's entry in `withdrawals/`, which leaders of earlier releases write. */
  readonly withdrawals: WithdrawalRecord | undefined
  readonly observation?: RolloutObservation | undefined
  /** True if the leader has watched the token since its creation. It then presumes nothing about its versions. */
  readonly isNew?: boolean
  /**
   * True for the leader, which sees each write before its record. A record that is ahead of the token then means that
   * the write was lost, for example in a failover of Redis.
   */
  readonly isLeader?: boolean
  readonly config: ServicesConfig
  /** The wall-clock time. */
  readonly nowMs: Millis
}

/**
 * `store`: the record says something that the token does not, so it must be in the store. `remove`: the token is gone.
 * `go-back`: the observed service is withdrawn, and its requests must move to the fallback.
 */
export type RolloutAction = 'store' | 'remove' | 'go-back'

export interface RolloutStep {
  /** The same object as the input's record if nothing has changed. */
  readonly record: RolloutRecord | undefined
  readonly actions: readonly RolloutAction[]
}

/** Computes a token's next rollout record, and the actions that the leader must take (rules RO1 to RO11, and RO20). */
export function nextRollout(input: RolloutInput): RolloutStep {
  const writes = writesOf(input.token)
  if (writes.length === 0) return { record: undefined, actions: ['remove'] }
  const written = catchUp(writes, input) ?? derive(writes, input)
  const record = observe(written, input)
  const actions: RolloutAction[] = []
  const hasFailures = record.withdrawn.length > 0 || record.failedStarts !== undefined
  if (hasFailures || (record.fallback !== undefined && !isSettled(record, input.nowMs))) actions.push('store')
  if (input.observation?.kind === 'bad' && record !== written) actions.push('go-back')
  return { record, actions }
}

/** Returns the record's withdrawals in the format of `withdrawals/`, which the API reads. */
export function projectWithdrawals(record: RolloutRecord | undefined): WithdrawalRecord | undefined {
  const withdrawals = record?.withdrawn.map(({ key: _key, write: _write, ...withdrawal }) => withdrawal) ?? []
  return withdrawals.length === 0 ? undefined : { withdrawals }
}

/**
 * Applies the writes that the record has not seen. Returns undefined if the history does not reach back to the record,
 * because the gap could hide a deletion or a change of owner.
 */
function catchUp(writes: readonly PreviousToken[], input: RolloutInput): RolloutRecord | undefined {
  const { record, withdrawals, config } = input
  if (record === undefined) return undefined
  const [seenEtag = ''] = record.latest.etags
  let unseen = writes.findIndex(write => tokenEtag(write) === seenEtag)
  if (unseen < 0) {
    // A router may receive the record before the write that caused it.
    const etag = tokenEtag(writes[0]!)
    if (record.parentEtag === etag || record.latest.etags.includes(etag)) return input.isLeader ? undefined : record
    const retried = writes.findIndex(write => parentEtagOf(write) === record.parentEtag && isRetry(record, write))
    if (retried < 0 && config.token.historyLengthMax > 0) return undefined
    unseen = Math.max(0, retried) + 1
  }
  let next = importWithdrawals(record, withdrawals)
  for (let index = unseen - 1; index >= 0; index--) {
    const write = writes[index]!
    next = importWithdrawals(applyWrite(next, write, descriptionKey(write), config), withdrawals)
    // Such a leader does not record which versions have served, so presume that this one has.
    const lastedMs = (writes[index - 1]?.['last-update-time'] ?? 0) - (write['last-update-time'] ?? 0)
    if (lastedMs >= UNRECORDED_MS && !usesFallback(next)) next = { ...next, latest: { ...next.latest, isGood: true } }
  }
  return next
}

/**
 * Builds a record from the history alone, such that the same versions serve as under releases without records. Those
 * releases end a withdrawal at the next write of its description, and go back to any version that is not withdrawn.
 */
function derive(writes: readonly PreviousToken[], { withdrawals, isNew, config, nowMs }: RolloutInput): RolloutRecord {
  let record: RolloutRecord | undefined
  for (const write of writes.toReversed()) {
    const key = descriptionKey(write)
    const before = record && {
      ...record,
      latest: { ...record.latest, isGood: !isNew && (record.latest.key !== key || record.latest.isGood) },
    }
    const after = before === undefined ? begin(write, key) : applyWrite(before, write, key, config)
    record = importWithdrawals({ ...after, withdrawn: after.withdrawn.filter(one => one.key !== key) }, withdrawals)
  }
  const derived = record!
  if (isNew || usesFallback(derived)) return derived
  const atMs = derived.latest.token['last-update-time'] ?? 0
  const presumed = { ...derived, latest: { ...derived.latest, isGood: true } }
  const settled = { ...presumed, takeover: { atMs, serviceIds: [] } }
  // A recent write may not have been tried yet, so it stays a candidate.
  return isSettled(settled, nowMs) ? settled : presumed
}

function begin(write: PreviousToken, key: string): RolloutRecord {
  return { latest: versionOf(write, key, undefined), parentEtag: parentEtagOf(write), withdrawn: [] }
}

/** @param key the write's `descriptionKey` */
function applyWrite(record: RolloutRecord, write: PreviousToken, key: string, config: ServicesConfig): RolloutRecord {
  const isSame = key === record.latest.key
  const known = [record.latest, record.fallback].find(version => version?.key === key)
  const latest = versionOf(write, key, known)
  const parentEtag = parentEtagOf(write)
  const { owner } = record.latest.token
  if (owner !== undefined && write.owner !== undefined && owner !== write.owner) {
    const isGood = isSame && latest.isGood && !isLatestWithdrawn(record)
    return { latest: { ...latest, isGood }, parentEtag, withdrawn: [] }
  }
  const fallback = chooseFallback(record, latest)
  const hasWayBack = (): boolean => isSame || (fallback?.isGood === true && !barsWayBack(fallback.token, write, config))
  const isLifted = (): boolean => isRetry(record, write) || !allowsWithdrawal(write, config) || !hasWayBack()
  const withdrawn = record.withdrawn
    .filter(one => one.key !== key || !isLifted())
    .map(one => (one.key === key ? { ...one, version: latest.etags[0]! } : one))
  // A version takes over anew when its share of the requests changes, and when it is retried.
  const goesOn = isSame && !usesFallback(record) && !splitsTraffic(write)
  const takeover = goesOn ? record.takeover : undefined
  const left = isSame ? [] : findLeftWrites(record, write, config)
  const rolledBack = [...new Set([...left, ...(record.rolledBack ?? [])])].slice(0, IDS_MAX)
  return { ...record, latest, parentEtag, takeover, fallback, withdrawn, ...(left.length > 0 && { rolledBack }) }
}

/** Chooses the fallback for the version that a write describes. */
function chooseFallback(record: RolloutRecord, written: RecordedVersion): RolloutRecord['fallback'] {
  const { latest: outgoing, fallback } = record
  const supersededAtMs = written.token['last-update-time'] ?? 0
  const kept =
    fallback === undefined || fallback.key === written.key
      ? undefined
      : { ...fallback, ...(usesFallback(record) && { supersededAtMs }) }
  if (outgoing.key === written.key || isLatestWithdrawn(record)) return kept
  // A version that has only gained secrets inherits the role of fallback, so that going back does not lose them.
  if (outgoing.token['secrets-id'] !== undefined && kept?.key === keyWithoutSecrets(outgoing.token))
    return { ...outgoing, isGood: outgoing.isGood || kept.isGood, supersededAtMs }
  return outgoing.isGood || kept?.isGood !== true ? { ...outgoing, supersededAtMs } : kept
}

function observe(record: RolloutRecord, { observation, config, nowMs }: RolloutInput): RolloutRecord {
  if (observation === undefined) return record
  if (observation.kind === 'serving') return noteStart(noteServing(record, observation, nowMs), observation)
  if (observation.kind === 'not-starting') return noteStart(record, observation)
  if (observation.kind === 'changed-data') return noteChangedData(record, observation)
  const { withdrawal } = observation
  const isCurrent = record.latest.etags.includes(withdrawal.version)
  // Only the leader's judge knows whether the version was in doubt at the end of its probation.
  return isCurrent && mayGoBack(record, config, nowMs - OVERTIME_MS) ? withdraw(record, withdrawal) : record
}

/** The same code understands what it has written, and a fallback without a data directory has had no store to change. */
function noteChangedData(
  record: RolloutRecord,
  { etag, file }: Extract<RolloutObservation, { kind: 'changed-data' }>,
): RolloutRecord {
  const { latest, fallback } = record
  if (fallback === undefined || fallback.changedData !== undefined || !latest.etags.includes(etag)) return record
  const codeOf = ({ release, version, image, cmd }: PreviousToken): string =>
    JSON.stringify([release ?? version, image, cmd])
  const isHarmless = codeOf(latest.token) === codeOf(fallback.token) || (!file && !fallback.token['data-directory'])
  return isHarmless ? record : { ...record, fallback: { ...fallback, changedData: file } }
}

/** A version may have services that start and others that do not. It counts as started once one of them has served. */
function noteStart(
  record: RolloutRecord,
  { kind, etag }: Extract<RolloutObservation, { kind: 'serving' | 'not-starting' }>,
): RolloutRecord {
  const { latest, fallback, takeover, failedStarts = [] } = record
  const version = [latest, fallback].find(one => one?.etags.includes(etag))
  if (version === undefined) return record
  const key = keyWithoutSecrets(version.token)
  // Versions that differ only in their secrets share one entry, so they must agree on it.
  const hasServed = [latest, fallback].some(
    one => (one?.isGood || (one === latest && takeover !== undefined)) && keyWithoutSecrets(one!.token) === key,
  )
  if (!hasServed && kind === 'serving') return record
  if (failedStarts.includes(key) !== hasServed) return record
  const keys = hasServed ? failedStarts.filter(one => one !== key) : [key, ...failedStarts].slice(0, IDS_MAX)
  return { ...record, failedStarts: keys.length === 0 ? undefined : keys }
}

function noteServing(
  record: RolloutRecord,
  { etag, serviceId }: Extract<RolloutObservation, { kind: 'serving' }>,
  nowMs: Millis,
): RolloutRecord {
  const { latest, fallback, takeover, withdrawn } = record
  if (withdrawn.some(one => one.serviceId === serviceId)) return record
  if (fallback?.etags.includes(etag))
    return fallback.isGood ? record : { ...record, fallback: { ...fallback, isGood: true } }
  const serviceIds = takeover?.serviceIds ?? []
  if (!latest.etags.includes(etag) || serviceIds.includes(serviceId) || serviceIds.length >= IDS_MAX) return record
  return {
    ...record,
    latest: { ...latest, isGood: latest.isGood || !usesFallback(record) },
    takeover: { atMs: takeover?.atMs ?? nowMs, serviceIds: [...serviceIds, serviceId] },
  }
}

/** Adds the withdrawals that a leader of an earlier release has stored for the record's latest write. */
function importWithdrawals(record: RolloutRecord, stored: WithdrawalRecord | undefined): RolloutRecord {
  const own = stored?.withdrawals.filter(({ version }) => version === record.latest.etags[0]) ?? []
  return own.reduceRight(withdraw, record)
}

/** Withdraws one service of the latest version. The first reason stays. */
function withdraw(record: RolloutRecord, withdrawal: Withdrawal): RolloutRecord {
  const { latest } = record
  if (record.withdrawn.some(({ serviceId }) => serviceId === withdrawal.serviceId)) return record
  const added = { ...withdrawal, version: latest.etags[0]!, key: latest.key, write: latest.token }
  const withdrawn = [added, ...record.withdrawn]
    .slice(0, WITHDRAWALS_PER_TOKEN_MAX)
    .map((one, index) => (index < WITHDRAWN_WRITES_MAX ? one : { ...one, write: undefined }))
  return { ...record, latest: { ...latest, isGood: false }, withdrawn }
}

/** @param known the recorded version with the same description */
function versionOf(write: PreviousToken, key: string, known: RecordedVersion | undefined): RecordedVersion {
  return {
    token: truncateHistory(write, 1)!,
    etags: [tokenEtag(write), ...(known?.etags ?? [])].slice(0, IDS_MAX),
    key,
    isGood: known?.isGood ?? false,
  }
}

/** Returns true if the write changes nothing that users can edit. `waiter retry` makes such writes. */
function isRetry({ latest }: RolloutRecord, write: PreviousToken): boolean {
  const editable = (one: PreviousToken): string => canonicalJson(pickEditable(one as JsonObject))
  return editable(latest.token) === editable(write)
}

function parentEtagOf(write: PreviousToken): string | undefined {
  const parent = previousOf(write)
  return parent && tokenEtag(parent)
}
