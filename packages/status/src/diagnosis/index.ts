/** Finds what troubles one service, and says it in sentences. */
export { describeCalm } from './describe-calm.ts'
export {
  type Fault,
  QUOTED_SETTINGS,
  type RecentTraffic,
  type Settings,
  type Supply,
  type TroubleFacts,
} from './facts.ts'
export { faultOfObstacle } from './faults.ts'
export { findTroubles } from './find-troubles.ts'
export { doInstancesFail } from './trouble.ts'
