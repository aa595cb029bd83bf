/** Builds status reports by joining tokens with the leader's state of their services. */

export type { Finding } from '../diagnosis/trouble.ts'
export { planRun, type RunPlan, refuseRun } from '../tasks/plan-run.ts'
export { writesOf } from '../versions/former-versions.ts'
export type * from './answers.ts'
export type * from './certificate-status.ts'
export { deploymentOf } from './deployment.ts'
export { diagnose } from './diagnose.ts'
export {
  axisOf,
  describeAxis,
  findDeployments,
  HISTORY_TOKENS_MAX,
  type HistoryAxis,
  type HistoryQuery,
  mapColumns,
} from './history-axis.ts'
export { listOperatedServices } from './operated-services.ts'
export { planSuccession } from './plan-succession.ts'
export { hasRouteNames, mayInspectRoutes } from './route-access.ts'
export { compareRows, historyOf, rowOfService, rowOfToken } from './rows.ts'
export { describeSchedule, type ScheduleStatus } from './schedule-status.ts'
export type * from './service-status.ts'
export type * from './suggestion.ts'
export { computeStanding, type TokenStanding } from './token-standing.ts'
export {
  editableOf,
  listVersions,
  planRollback,
  resolveVersion,
  type TokenVersion,
} from './token-versions.ts'
export { describeTrafficElsewhere } from './traffic-elsewhere.ts'
export type * from './usage-history.ts'
