import type { ServiceSummary } from '@waiter/protocol'

type Details = Readonly<Record<string, unknown>>

/** What a failed instance wrote: as private as its log files. */
const OUTPUT = new Set(['stderr', 'stdout', 'start-output'])

/** Why a service cannot start. The output of instances is only for users who may inspect the service. */
export function visibleDetails(details: Details, isInsider: boolean): Details {
  if (isInsider) return details
  return Object.fromEntries(Object.entries(details).filter(([name]) => !OUTPUT.has(name)))
}

/** What is known of a service's starts while they do not succeed, and of instances that have failed lately. */
export function startFacts(summary: ServiceSummary | undefined): Details {
  const { startTrouble, startProgress, startOutput, recentFailure } = summary ?? {}
  return {
    ...(startProgress ? { 'start-progress': startProgress } : {}),
    ...(startTrouble ? { 'start-trouble': startTrouble } : {}),
    ...(startOutput ? { 'start-output': startOutput } : {}),
    ...(recentFailure ? { 'recent-failure': recentFailure } : {}),
  }
}
