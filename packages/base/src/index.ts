/**
 * The basics that all other packages use: results, errors, ids, checksums, seeded random numbers, spelling suggestions,
 * cookie name tests, the logger interface and the simulators' event queue. The code is pure: it uses no Node API, clock
 * or randomness of its own.
 */
export { AssertionFailed, assert, assertNever } from './assert.ts'
export { Backoff, type BackoffLimits, computeRetryMs } from './backoff.ts'
export { type CancelTimer, type Clock, type Clocks, momentOf, SetClock, wallTimeOf } from './clocks.ts'
export { type CookieTest, createCookieTest } from './cookie-test.ts'
export { crc32c } from './crc32c.ts'
export { countOf } from './count-of.ts'
export { decodePem, decodeText } from './decode-text.ts'
export { escapeHtml } from './escape-html.ts'
export { createDurations, type Durations, recordDuration } from './durations.ts'
export { EventQueue } from './event-queue.ts'
export { Heap } from './heap.ts'
export type { Brand, InstanceId, Millis, RouterId, ServiceId, Term } from './ids.ts'
export { type Logger, silentLogger } from './logger.ts'
export { NO_ENTRIES, NO_MEMBERS, withEntry, withMember, withoutEntry, withoutMember } from './mostly-empty.ts'
export { md5 } from './md5.ts'
export { nearestWord } from './nearest-word.ts'
export { createPrng, type Prng } from './prng.ts'
export { err, ok, type Result } from './result.ts'
export { sleep } from './sleep.ts'
export { describeNewerFormat, refuseNewerFormat } from './stored-format.ts'
export { syntaxHint, withSyntaxHint } from './syntax-hint.ts'
export { WaiterError, type WaiterErrorOptions } from './waiter-error.ts'
export { BoundedMap } from './bounded-map.ts'
export { isEventStream } from './event-stream.ts'
