import { systemClock } from '@waiter/base/node'
import { describeInstances, describeStatus, faultOfProblem, ServiceJournal, type ServiceView } from '@waiter/protocol'
import type { ServiceDetails } from '@waiter/status'

/** Returns what a leader would explain about a service. Requests without a slot count as waiting. */
export function detailsOfView(view: ServiceView): ServiceDetails {
  const { definition, summary, instances } = view
  const journal = new ServiceJournal()
  for (const record of instances) journal.observe(record, undefined, definition)
  if (summary.problem !== null) journal.noteState('failing', systemClock)
  const status = describeStatus({
    definition,
    summary,
    wanted: summary.requested,
    waiting: Math.max(0, summary.outstanding - summary.healthy * definition.effective['concurrency-level']),
    isScalingDown: summary.scalingState === 'scale-down',
    known: { overridden: [], failures: {}, obstacle: summary.problem ? faultOfProblem(summary.problem) : undefined },
    sinceMs: journal.sinceMs,
    recent: null,
    errorsSinceMs: null,
  })
  const events = journal.events(instances)
  return { status, ...describeInstances(view, status), events, decisions: [], coldStarts: [] }
}
