/** The declarations of metrics as a page. */
import {
  CONTROL_METRICS,
  LEADER_METRICS,
  type MetricName,
  ROUTER_METRICS,
  SERVICE_METRICS,
} from '../../packages/router/src/metrics/metrics.ts'
import { renderTable } from './markdown-table.ts'

const INTRODUCTION = `# Metrics

Scrape \`GET /metrics?format=prometheus\` on each node. A node may have several router processes, but one scrape returns the metrics of all of them,
and the label \`worker\` tells them apart. [monitoring.md](../operations/monitoring.md#prometheus) has the scrape configuration, dashboards and alerts.

To watch a service, begin with \`waiter_responses_total\` for its throughput and errors, \`waiter_request_seconds\` for its latency,
\`waiter_requests_waiting\` for its queue, and \`waiter_instances_healthy\` for its instances.

The tables mark some metrics with "needs a login". Their labels contain the names of tokens or hosts, so Waiter leaves them out unless the scrape has
credentials. The [glossary](glossary.md) explains terms such as _token_, _router_ and _leader_.

Generated from the code by \`npm run gen:docs\`.
`

const SERIES = `## How long series last

All series of a service go away in these cases:

- The token has been deleted, and the service's last instance has stopped.
- A newer version has replaced the service, and Waiter has deleted the service.
- A user has run \`waiter stop\`.

A service that has scaled to zero keeps all its series at first. After \`idle-timeout-mins\` without requests, it loses the series that routers count.
The leader counts the service's starts and failures, and keeps these series until the token changes.

Prometheus' \`rate()\` misses what a counter has counted before its first scrape, so it would miss a service's first errors. When a router gets its
first request for a service, it therefore creates the series of \`waiter_responses_total\` for the statuses 500, 502, 503 and 504 with the value 0.
An error may still come before the first scrape. So the [alert rules](../operations/alerts.md) for errors and failed instances also count the first value of a new series.

## Counts of instances in a large cluster

If a cluster has more than eight router processes, \`waiter_instances_healthy\` and \`waiter_instances_requested\` can lag, because the leader sends
these counts less often. To get the longest lag, multiply the number of router processes that serve the service by 150 ms. If six or fewer
processes serve the service, the longest lag is one second.

If more than 32 processes serve the service and a count changes by less than 10 %, the lag can be four times as long. A change from or to zero shows at once.
`

/** The page shows these texts where the `# HELP` line of a scrape is too short for a new reader. */
const EXPLANATIONS: Readonly<Partial<Record<MetricName, string>>> = {
  waiter_service_info:
    'Always 1. Its labels `token`, `name` and `version` say which service a `service` id stands for. It needs a login.',
  waiter_requests_outstanding:
    'Requests that have arrived and not ended, whether they wait in the queue or are in flight.',
  waiter_requests_async:
    '[Asynchronous requests](asynchronous-requests.md) that got the status 202, and on which an instance is still working.',
  waiter_fallback_requests_total:
    'Requests that the previous version of the token answered instead of the new version.',
  waiter_version_withdrawn: '1 if Waiter has [withdrawn this version](versions.md#bad-versions) as bad.',
  waiter_requests_waiting_foreign: 'Requests at other routers that wait to borrow a slot from this router.',
  waiter_slots_in_use: "This router's slots that are in use, including those that it has lent to other routers.",
  waiter_instances_requested:
    'Instances that the leader wants in the cluster. All routers have the same number: use max, not sum.',
  waiter_request_seconds: "Time from the arrival of a request's headers to the end of its response.",
  waiter_backend_response_seconds:
    "Time from when a request gets its slot until the instance's response headers arrive.",
  waiter_slot_wait_seconds: "Time in the queue, from the arrival of a request's headers until the request gets a slot.",
  waiter_workers_silent:
    'Router processes of this node that did not answer this scrape, so that their metrics are missing.',
  waiter_info: 'Always 1. Its labels name the router, and the release of Waiter that it runs.',
  waiter_certificate_state:
    "Always 1. Its labels are a host name, the state of that name's certificate, and the type of error. It needs a login.",
  waiter_certificate_expiry_timestamp_seconds:
    'When the automatic certificate of a host name expires. It needs a login.',
  waiter_certificate_file_start_timestamp_seconds:
    'When a certificate from a file became valid. The label `certificate` is its index in `server-options.certificates`.',
  waiter_certificate_file_expiry_timestamp_seconds: 'When a certificate from a file expires.',
  waiter_disk_size_bytes:
    'Size of a disk. The label `directory` is `data`, or `request-log` if that log has a directory of its own.',
  waiter_disk_used_bytes:
    "What takes the most space on the data directory's disk, by `kind` and `token`. Present only while that disk is full.",
  waiter_disk_free_inodes_ratio:
    "The share of that disk's inodes that are free. Present only if the disk has a fixed number of inodes.",
  waiter_no_wake_requests_total:
    "Requests that match a token's `no-wake`, by `outcome`: `answered` by Waiter, or `forwarded` to the running service.",
  waiter_errors_total:
    'Errors that Waiter answered itself, by [`code`](errors.md). For an error without a code, the label has its class or HTTP status.',
  waiter_slots_borrowed_in_vain_total: 'Borrowed slots that arrived when no request was waiting for them any more.',
  waiter_gossip_members: 'Other routers, by the `state` in which this router sees them.',
  waiter_gossip_local_health:
    '0 if this process runs on time. The later it runs, the higher the value, up to 7, and the longer it waits before it suspects others.',
  waiter_gossip_view_hash:
    'A hash of the members that this router sees. Routers that see the same members have the same value.',
  waiter_gossip_advice_unshared_total:
    'Ejections that this router did not tell the others about, because there were too many.',
  waiter_gossip_strangers_total: 'Gossip connections from peers that did not have the cluster secret.',
  waiter_gossip_refutations_total:
    'Times that another router suspected this router of being dead, and this router answered that it is alive.',
  waiter_gossip_rows_refused_total:
    'Gossip entries that were dropped because they exceeded a limit, or came from an unknown router.',
  waiter_control_leader: '1 if the control process is the leader.',
  waiter_control_term: 'The Raft term of the control process, a number that grows with each election.',
  waiter_control_disk_wait_seconds: 'How long the oldest unfinished sync to the disk has been running.',
  waiter_redis_down: '1 if the tokens are stored in Redis, and the control process cannot read from Redis.',
  waiter_redis_lost_tokens: "Tokens that Redis has lost, and that Waiter serves from this cluster's own copy.",
  waiter_member_up: '1 if the leader reaches the control node that the label names.',
  waiter_member_lag_entries: 'Committed Raft entries that a control node does not have yet.',
  waiter_host_up: "1 if the leader reaches a host. The label `node` names one of that host's nodes.",
  waiter_service_tokens:
    'Always 1. The label `token` lists the tokens of a `service`, even if the service gets no requests. It needs a login.',
  waiter_service_bottleneck:
    '1 while requests wait for a `service`, and [more instances would not raise its throughput](causes.md#when-more-does-not-help).',
  waiter_standby_memory_bytes:
    'Memory that the idle instance of a `service` uses while it is kept on [standby](../operations/standby.md).',
  waiter_standby_saved_starts_total: 'Cold starts that a `service` avoided because it had an instance on standby.',
}

export function renderMetrics(): string {
  return `${INTRODUCTION}
## Services

These metrics have the labels \`service\` and \`metric_group\`. A router process exports them only for the services for which it has had a request.

${renderRows(SERVICE_METRICS)}
## Routers

Each router process exports these metrics. [clusters.md](clusters.md#what-routers-know-of-each-other) explains gossip and ejections.

${renderRows(ROUTER_METRICS)}
## Control processes

Each node that has a control process exports these metrics
for its own process.

${renderRows(CONTROL_METRICS)}
## The leader

Only the leader's node exports these metrics. After a change of leader, the counters begin at zero.

${renderRows(LEADER_METRICS)}
${SERIES}`
}

function renderRows(metrics: Readonly<Record<string, readonly [kind: string, meaning: string]>>): string {
  return renderTable(
    ['metric', 'kind', 'meaning'],
    Object.entries(metrics).map(([name, [kind, meaning]]) => [
      `\`${name}\``,
      kind,
      EXPLANATIONS[name as MetricName] ?? meaning,
    ]),
  )
}
