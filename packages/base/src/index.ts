/**
 * The basics that all other packages use: results, errors, ids, checksums, seeded random numbers, spelling suggestions,
 * cookie name tests, the logger interface, the keyed work queue, the writer of the leader's records and the simulators'
 * event queue. The code is pure: it uses no Node API, clock or randomness of its own.
 */
export { IPV4_MAPPED_PREFIX, PORT_MAX, withBrackets, withoutBrackets, withoutIpv4Mapping } from './addresses.ts'
export { AssertionFailed, assert, assertNever } from './assert.ts'
export { Backoff, type BackoffLimits, computeRetryMs } from './backoff.ts'
export { alignPause, msUntilBeat } from './beat.ts'
export { BoundedMap } from './bounded-map.ts'
export { type CancelTimer, type Clock, type Clocks, momentOf, SetClock, wallTimeOf } from './clocks.ts'
export { Conditions } from './conditions.ts'
export { type CookieTest, createCookieTest } from './cookie-test.ts'
export { countOf } from './count-of.ts'
export { crc32c } from './crc32c.ts'
export {
  computeSpareBytes,
  DISK_RESERVE_BYTES,
  type DiskSize,
  findDiskShortage,
  findLack,
  type MeasureDisk,
} from './disk-room.ts'
export { createDurations, type Durations, recordDuration } from './durations.ts'
export { escapeHtml } from './escape-html.ts'
export { EventQueue } from './event-queue.ts'
export { isEventStream } from './event-stream.ts'
export { formatBytes } from './format-bytes.ts'
export { md5, sha256 } from './hashes.ts'
export { Heap } from './heap.ts'
export type { Brand, InstanceId, Millis, RouterId, ServiceId, Term } from './ids.ts'
export type { LeaderStore, StoreEntry } from './leader-store.ts'
export { LeaderWriter, type LeaderWriterOptions, RECORDS_AT_ONCE } from './leader-writer.ts'
export { type Logger, silentLogger } from './logger.ts'
export { NO_ENTRIES, NO_MEMBERS, withEntry, withMember, withoutEntry, withoutMember } from './mostly-empty.ts'
export { nearestWord } from './nearest-word.ts'
export { excerptOutput, findTellingLine, withoutTerminalCodes } from './output-excerpt.ts'
export { OwnerShares, orderByShare } from './owner-shares.ts'
export { nameSome, printable, printableLine } from './printable.ts'
export { createPrng, type Prng } from './prng.ts'
export { quoteWord } from './quote-word.ts'
export { err, ok, type Result } from './result.ts'
export { exceedsShare, HELD_PER_FREE_MAX } from './share-rule.ts'
export { sleep } from './sleep.ts'
export { describeNewerFormat, refuseNewerFormat } from './stored-format.ts'
export { syntaxHint, withSyntaxHint } from './syntax-hint.ts'
export { attempt, hasErrorCode, ignoreAbsence, tolerate } from './tolerate.ts'
export { DAY_MS, GIB, HOUR_MS, KIB, MIB, MINUTE_MS, MS_PER_SECOND, NS_PER_MS } from './units.ts'
export { recordBusy, updateRecord } from './update-record.ts'
export { utf8Length } from './utf8-length.ts'
export { WaiterError, type WaiterErrorOptions } from './waiter-error.ts'
export { WorkQueue, type WorkQueueOptions } from './work-queue.ts'
export type { Writable } from './writable.ts'
