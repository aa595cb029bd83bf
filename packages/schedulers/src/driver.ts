/** Building blocks for platform drivers: health checks, instance tables, back-off and output. */

export { waitAtMost } from './clock.ts'
export { keepNewestEnded } from './ended-records.ts'
export { fencedError } from './errors.ts'
export { FailedPlaces } from './failed-places.ts'
export { HealthJudge } from './health/health-judge.ts'
export { HealthMonitor, type HealthReport } from './health/health-monitor.ts'
export { isResting, noteServiceUse, REST_AFTER_MS } from './health/resting.ts'
export { countAllowed } from './instance-limit.ts'
export { CHUNK_BYTES_MAX, findLineStart, splitLines } from './output/split-lines.ts'
export { carryDottedNames } from './platform/dotted-names.ts'
export {
  createRecord,
  describeExit,
  describeGivenUp,
  type Ending,
  type InstanceFacts,
  isSameHealth,
} from './platform/instance-records.ts'
export { Inventory, type InventoryOptions } from './platform/inventory.ts'
export { KeyedLock } from './platform/keyed-lock.ts'
export { PostponedStarts } from './platform/postponed-starts.ts'
export { Reachability } from './platform/reachability.ts'
export { readCaFile } from './platform/read-ca-file.ts'
export { readLines } from './platform/read-lines.ts'
export { type InstanceHooks, RemoteInstance } from './platform/remote-instance.ts'
export { computeRetryDelayMs } from './platform/retry-delay.ts'
export { computeBackoffMs, judgeCrash, SPARE_RESTARTS_MAX, SUCCESS_HEALTHY_MS } from './restart-backoff.ts'
export { LOG_PIECE_BYTES_MAX, type PlatformOutage } from './scheduler.ts'
export { computeStopGraceMs } from './stop-grace.ts'
