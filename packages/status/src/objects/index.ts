/** The status and the Events of a Kubernetes object. */
export { findObjectEvent, type ObjectEvent } from './object-event.ts'
export {
  awaitsStart,
  computeObjectStatus,
  findStatusGapMs,
  hasRecovered,
  type ObjectStatus,
  STATUS_GAP_MS,
} from './object-status.ts'
