/** The declarations of metrics as a page. */
import {
  CONTROL_METRICS,
  LEADER_METRICS,
  ROUTER_METRICS,
  SERVICE_METRICS,
} from '../../packages/router/src/metrics/metrics.ts'
import { renderTable } from './markdown-table.ts'

const INTRODUCTION = `# Metrics

Scrape \`GET /metrics?format=prometheus\` on each node. Any router process answers with the metrics of all router processes of its node, and the label
\`worker\` tells the processes apart. [monitoring.md](../operations/monitoring.md#prometheus) has the scrape configuration, dashboards and alerts.

Generated from the code by \`npm run gen:docs\`.
`

const SERIES = `## How long series last

The series of a service go away when Waiter deletes the service: after its token is deleted and its last instance has stopped, after a newer
version has replaced it, or after \`waiter stop\`. A service that has scaled to zero keeps its series. Once it has been idle for \`idle-timeout-mins\`, the routers drop
their series of it. The leader keeps its counters of the service's starts and failures until the token changes.

Prometheus' \`rate()\` misses what a counter has counted before its first scrape, so it would miss a service's first errors. A router therefore creates
the series for the statuses 500, 502, 503 and 504 with the value 0 when it gets its first request for the service. The [alert rules](../operations/alerts.md) also count the errors and failed instances before the first scrape of a series.

## Counts of instances in a large cluster

With more than eight router processes, \`waiter_instances_healthy\` and \`waiter_instances_requested\` can lag. The delay is about 150 ms for each
router process that serves the service, and at least one second. For 20 such processes, it is 3 s. With more than 32 of them, a change of less than 10 % takes
four times as long: 24 s for 40 processes. A change from or to zero shows at once.
`

export function renderMetrics(): string {
  return `${INTRODUCTION}
## Services

These metrics have the labels \`service\` and \`metric_group\`. A router process exports them only for the services for which it has had a request.

${renderRows(SERVICE_METRICS)}
## Routers

${renderRows(ROUTER_METRICS)}
## Control processes

Each control node exports these metrics for its own process.

${renderRows(CONTROL_METRICS)}
## The leader

Only the leader's node exports these metrics. After a change of leader, the counters begin at zero.

${renderRows(LEADER_METRICS)}
${SERIES}`
}

function renderRows(metrics: Readonly<Record<string, readonly [kind: string, meaning: string]>>): string {
  return renderTable(
    ['metric', 'kind', 'meaning'],
    Object.entries(metrics).map(([name, [kind, meaning]]) => [`\`${name}\``, kind, meaning]),
  )
}
