import type { ServiceSummary } from '@waiter/protocol'

type Details = Readonly<Record<string, unknown>>

/** The detail fields that hold a failed instance's output. They are as private as its log files. */
export const OUTPUT_FIELDS: ReadonlySet<string> = new Set(['stderr', 'stdout', 'start-output'])

/** Filters the details of a start failure. Only users who may inspect the service see the output of its instances. */
export function visibleDetails(details: Details, isInsider: boolean): Details {
  if (isInsider) return details
  return Object.fromEntries(Object.entries(details).filter(([name]) => !OUTPUT_FIELDS.has(name)))
}

/** Returns details about a service's unsuccessful starts and recently failed instances. */
export function startFacts(summary: ServiceSummary | undefined): Details {
  const { startTrouble, startProgress, startOutput, recentFailure } = summary ?? {}
  return {
    ...(startProgress ? { 'start-progress': startProgress } : {}),
    ...(startTrouble ? { 'start-trouble': startTrouble } : {}),
    ...(startOutput ? { 'start-output': startOutput } : {}),
    ...(recentFailure ? { 'recent-failure': recentFailure } : {}),
  }
}
