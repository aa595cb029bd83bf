/** The declarations of metrics as a page. */
import {
  CONTROL_METRICS,
  LEADER_METRICS,
  ROUTER_METRICS,
  SERVICE_METRICS,
} from '../../packages/router/src/metrics/metrics.ts'
import { renderTable } from './markdown-table.ts'

const INTRODUCTION = `# Metrics

\`GET /metrics?format=prometheus\` on any router shows these for all router processes of its node. The label \`worker\` tells them
apart. [monitoring.md](../operations/monitoring.md#prometheus) has the scrape configuration, dashboards and alerts.

Generated from the code by \`npm run gen:docs\`.
`

const SERIES = `## How long series last

The series of a service go away when Waiter deletes the service: after its token is deleted and its last instance has stopped, after a newer
version has replaced it, or after \`waiter stop\`. A service that has scaled to zero keeps them. After \`idle-timeout-mins\` the routers drop
theirs, and the leader keeps its counters of starts and failures until the token changes.

\`rate()\` cannot see what a series has counted before its first scrape. So the statuses 500, 502, 503 and 504 begin at 0 with
a router's first request for the service. The [alert rules](../operations/alerts.md) also count the errors and failed instances before the first scrape of a series.

## Counts of instances in a large cluster

With more than eight router processes, \`waiter_instances_healthy\` and \`waiter_instances_requested\` can lag. The delay is about 150 ms for each
router that serves the service, or one second if that is more. With more than 32 such routers, a change of less than 10 % takes four times as long.
A change from or to zero shows at once.
`

export function renderMetrics(): string {
  return `${INTRODUCTION}
## Services

They have the labels \`service\` and \`metric_group\`. A router process has none for services that nobody has asked it for.

${renderRows(SERVICE_METRICS)}
## Routers

${renderRows(ROUTER_METRICS)}
## Control processes

Each control node shows its own.

${renderRows(CONTROL_METRICS)}
## The leader

Only the node of the leader shows these. A new leader counts from zero.

${renderRows(LEADER_METRICS)}
${SERIES}`
}

function renderRows(metrics: Readonly<Record<string, readonly [kind: string, meaning: string]>>): string {
  return renderTable(
    ['metric', 'kind', 'meaning'],
    Object.entries(metrics).map(([name, [kind, meaning]]) => [`\`${name}\``, kind, meaning]),
  )
}
