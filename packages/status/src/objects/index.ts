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
  isRetryAsked,
  isStartForgotten,
  type KnownSteps,
  RETRY_ANNOTATION,
  mayShowOutput,
  readListedSteps,
} from './object-steps.ts'
