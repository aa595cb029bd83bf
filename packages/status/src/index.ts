/** Builds status reports by joining tokens with the leader's state of their services. */

export type { Finding } from './diagnosis/trouble.ts'
export type * from './reports/answers.ts'
export { type Call, describeCalls } from './reports/calls.ts'
export type * from './reports/certificate-status.ts'
export { deploymentOf } from './reports/deployment.ts'
export { diagnose } from './reports/diagnose.ts'
export { explainLevel } from './reports/explain-level.ts'
export {
  axisOf,
  describeAxis,
  findDeployments,
  HISTORY_TOKENS_MAX,
  type HistoryAxis,
  type HistoryQuery,
  mapColumns,
} from './reports/history-axis.ts'
export { listOperatedServices } from './reports/operated-services.ts'
export { planSuccession } from './reports/plan-succession.ts'
export { hasRouteNames, mayInspectRoutes } from './reports/route-access.ts'
export { compareRows, historyOf, rowOfService, rowOfToken } from './reports/rows.ts'
export { describeSchedule, type ScheduleStatus } from './reports/schedule-status.ts'
export type * from './reports/service-status.ts'
export type * from './reports/suggestion.ts'
export { computeStanding, type TokenStanding } from './reports/token-standing.ts'
export { describeTrafficElsewhere } from './reports/traffic-elsewhere.ts'
export type * from './reports/usage-history.ts'
export { describeUse, describeVersions, type UseFacts, useOfVersion } from './reports/version-use.ts'
