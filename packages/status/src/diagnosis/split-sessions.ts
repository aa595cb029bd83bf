import { countOf } from '@waiter/base'
import { areMany, changing, type Patient, type Trouble } from './trouble.ts'

/** Fewer requests with an unknown session may come from clients that have outlived an instance. */
const UNKNOWN_SESSIONS_MIN = 3

/** Explains requests of Socket.IO or MCP sessions that have reached another instance than the one with their session. */
export function explainSplitSessions(patient: Patient): Trouble | undefined {
  const { healthy, recent, facts } = patient
  const { 'unknown-session': count = 0 } = facts.failures
  const bindsAll = facts.hasAffinity && !facts.awaitsCookies
  if (healthy < 2 || bindsAll || count < UNKNOWN_SESSIONS_MIN) return undefined
  const remedy =
    'If the instances keep sessions or rooms in memory, set max-instances to 1, and single-instance to keep them together during a deployment too. If clients need not reach each other, or the instances share their rooms, set affinity instead.'
  return {
    cause: 'split-sessions',
    reason: `Sessions may be split over ${healthy} instances: in the last minute, ${countOf(count, 'request')} reached one that did not know their Socket.IO or MCP session.`,
    ...changing(patient, 'max-instances', 1, remedy),
    // A maximum below the minimum would be refused.
    ...(facts.settings['min-instances'] > 1 && { command: null }),
    isUrgent: areMany(count, recent?.requests ?? 0),
    weight: count,
  }
}
