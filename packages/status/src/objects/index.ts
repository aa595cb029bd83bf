/** The status and the Events of a Kubernetes object. */
export { listObjectEvents, type ObjectEvent } from './object-event.ts'
export {
  awaitsStart,
  computeObjectStatus,
  findStatusGapMs,
  hasRecovered,
  type ObjectStatus,
  STATUS_GAP_MS,
} from './object-status.ts'
export {
  awaitsStep,
  findLatestRun,
  isOnItsWay,
  isRetryAsked,
  isWithdrawalOutdated,
  type KnownSteps,
  mayShowOutput,
  RETRY_ANNOTATION,
  readListedSteps,
} from './object-steps.ts'
export { listTags } from './object-tags.ts'
