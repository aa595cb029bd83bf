/** The type and description of each metric of a router process, for Prometheus and docs/reference/metrics.md. */
export const ROUTER_METRICS = {
  waiter_workers_silent: ['gauge', 'Router processes of this node that did not answer: their metrics are missing.'],
  waiter_info: ['gauge', 'Always 1. The labels name the router and its release.'],
  waiter_leader_connected: ['gauge', '1 if the router is connected to the leader.'],
  waiter_platform_up: ['gauge', '1 if the leader reaches the [platform](platforms.md#outages) that the label names.'],
  waiter_certificates: ['gauge', '[Automatic certificates](certificates.md#states), by state.'],
  waiter_certificate_state: [
    'gauge',
    'Always 1. The labels are the host name, its state and the type of the error. Needs a login.',
  ],
  waiter_certificate_expiry_timestamp_seconds: [
    'gauge',
    'When the certificate of the host name expires. Needs a login.',
  ],
  waiter_certificate_file_start_timestamp_seconds: [
    'gauge',
    'When the certificate of a file became valid. `certificate` is its index in `server-options.certificates`.',
  ],
  waiter_certificate_file_expiry_timestamp_seconds: ['gauge', 'When the certificate of a file expires.'],
  waiter_disk_size_bytes: [
    'gauge',
    'Size of the disk of a `directory`: `data`, or `request-log` if that log has a directory of its own.',
  ],
  waiter_disk_free_bytes: ['gauge', 'Space on that disk that is free for users other than root.'],
  waiter_disk_used_bytes: [
    'gauge',
    'While the disk of the data directory is full: its largest users, by `kind` and `token`.',
  ],
  waiter_disk_free_inodes_ratio: ['gauge', 'The share of free inodes on that disk, if their number is fixed.'],
  waiter_no_wake_requests_total: [
    'counter',
    'Requests that match `no-wake`, by `outcome`: `answered` by Waiter, or `forwarded` to the running service.',
  ],
  waiter_services: ['gauge', 'Services that the router knows.'],
  waiter_tokens: ['gauge', 'Tokens that the router knows.'],
  waiter_process_uptime_seconds: ['gauge', 'Time since the process started.'],
  waiter_process_cpu_seconds_total: ['counter', 'CPU time of the process.'],
  waiter_process_resident_memory_bytes: ['gauge', 'Resident memory of the process.'],
  waiter_event_loop_delay_seconds: [
    'histogram',
    'How late timers fire in the process. Sampling begins with the first scrape.',
  ],
  waiter_errors_total: [
    'counter',
    'Errors that Waiter answered itself, by [code](errors.md). Errors without a code have their class or status.',
  ],
  waiter_client_connections: ['gauge', 'Open connections from clients.'],
  waiter_upstream_connections: ['gauge', 'Open connections to instances.'],
  waiter_http_requests_total: ['counter', 'Requests received, those of the API included.'],
  waiter_http_refused_total: ['counter', 'Requests refused because they break the rules of HTTP, or a limit.'],
  waiter_http2_stream_limit_reached_total: [
    'counter',
    'Requests that took the last stream of their HTTP/2 connection (`server-options.http2-streams-max`).',
  ],
  waiter_api_calls_total: ['counter', 'Calls of the API, by endpoint.'],
  waiter_slots_lent_total: ['counter', 'Slots lent to other routers.'],
  waiter_slots_borrowed_total: ['counter', 'Slots borrowed from other routers.'],
  waiter_slots_borrowed_in_vain_total: ['counter', 'Borrowed slots that arrived when no request waited for them.'],
  waiter_borrowed_requests_total: ['counter', 'Requests served on borrowed slots.'],
  waiter_slots_lent: ['gauge', 'Slots that are lent to other routers now.'],
  waiter_slots_borrowed: ['gauge', 'Borrowed slots that are in use now.'],
  waiter_gossip_member: ['gauge', '1 if the router is a member of the gossip group.'],
  waiter_gossip_members: ['gauge', 'Other routers, by the state in which this one sees them.'],
  waiter_gossip_local_health: [
    'gauge',
    '0: the process runs on time. Up to 7: it runs late, and waits longer before it suspects others.',
  ],
  waiter_gossip_view_hash: ['gauge', 'The same number on all routers that see the same members.'],
  waiter_gossip_streams: ['gauge', 'Open gossip connections to other routers.'],
  waiter_gossip_advice: ['gauge', 'Instances that other routers have ejected.'],
  waiter_gossip_advice_unshared_total: ['counter', 'Ejections that were not shared because there were too many.'],
  waiter_gossip_packets_sent_total: ['counter', 'Gossip packets sent.'],
  waiter_gossip_packets_received_total: ['counter', 'Gossip packets received and accepted.'],
  waiter_gossip_packets_refused_total: ['counter', 'Gossip packets dropped, by reason.'],
  waiter_gossip_bytes_sent_total: ['counter', 'Bytes of gossip sent.'],
  waiter_gossip_bytes_received_total: ['counter', 'Bytes of gossip received.'],
  waiter_gossip_strangers_total: ['counter', 'Gossip connections without the cluster secret.'],
  waiter_gossip_stream_failures_total: ['counter', 'Gossip connections that failed.'],
  waiter_gossip_suspicions_total: ['counter', 'Times that this router suspected another one of being dead.'],
  waiter_gossip_refutations_total: ['counter', 'Times that this router was suspected, and answered.'],
  waiter_gossip_rows_refused_total: ['counter', 'Gossip entries dropped: beyond a limit, or of an unknown router.'],
  waiter_gossip_row_gaps_total: ['counter', 'Gossip entries that were missed and requested again.'],
} as const

/** Metrics of one service on a router process. They have the labels `service` and `metric_group`. */
export const SERVICE_METRICS = {
  waiter_service_info: [
    'gauge',
    'Always 1. The labels `token`, `name` and `version` name the service. It needs a login.',
  ],
  waiter_requests_total: ['counter', 'Requests for the service.'],
  waiter_requests_outstanding: ['gauge', 'Requests that are not finished.'],
  waiter_requests_async: ['gauge', 'Outstanding requests that were answered 202, while an instance works on them.'],
  waiter_requests_waiting: ['gauge', 'Requests that wait for a slot.'],
  waiter_queue_timeouts_total: ['counter', 'Requests that got no slot in time.'],
  waiter_fallback_requests_total: ['counter', 'Requests that the previous version answered instead.'],
  waiter_version_withdrawn: ['gauge', '1 if this version was withdrawn.'],
  waiter_responses_total: [
    'counter',
    'Responses, by status. A gRPC call has the status that its `grpc-status` stands for.',
  ],
  waiter_requests_waiting_foreign: ['gauge', 'Requests at other routers that wait for slots of this one.'],
  waiter_slots_assigned: ['gauge', 'Slots that the leader has assigned to this router.'],
  waiter_slots_in_use: ['gauge', 'Slots in use, lent ones included.'],
  waiter_instances_assigned: ['gauge', 'Instances on which this router has slots.'],
  waiter_instances_ejected: ['gauge', 'Instances that this router avoids because they failed.'],
  waiter_instances_healthy: [
    'gauge',
    'Healthy instances in the cluster. All routers have the same number: use max, not sum.',
  ],
  waiter_instances_requested: [
    'gauge',
    'Wanted instances in the cluster. All routers have the same number: use max, not sum.',
  ],
  waiter_request_seconds: ['histogram', 'Time from the head of a request to the end of its response.'],
  waiter_backend_response_seconds: ['histogram', 'Time from the slot to the head of the response.'],
  waiter_slot_wait_seconds: ['histogram', 'Time from the head of a request to the slot.'],
} as const

/** Metrics of the control process of a node. */
export const CONTROL_METRICS = {
  waiter_control_up: ['gauge', '1 if the control process of this node answers.'],
  waiter_control_leader: ['gauge', '1 if it leads.'],
  waiter_control_term: ['gauge', 'Its Raft term. It grows with each election.'],
  waiter_control_disk_sync_seconds: ['histogram', 'Time to sync the Raft log or a snapshot to the disk.'],
  waiter_control_disk_wait_seconds: ['gauge', 'Age of the oldest sync that has not finished.'],
  waiter_control_event_loop_delay_seconds: ['histogram', 'How late timers fire in the control process.'],
  waiter_redis_down: ['gauge', '1 if the tokens are in Redis and the control process cannot read it.'],
  waiter_redis_read_only: ['gauge', '1 if Redis answers reads but refuses writes.'],
  waiter_redis_lost_tokens: ['gauge', 'Tokens that Redis has lost, and that are served from the copy of this cluster.'],
} as const

/** The metrics that only the leader's node exports. */
export const LEADER_METRICS = {
  waiter_member_up: ['gauge', '1 if the leader reaches this control node.'],
  waiter_member_lag_entries: ['gauge', 'Committed Raft entries that this control node does not have yet.'],
  waiter_host_up: ['gauge', '1 if the leader reaches this host. The label `node` names one of its nodes.'],
  waiter_host_draining: ['gauge', '1 if the host is draining.'],
  waiter_host_instances: ['gauge', 'Instances that run on the host.'],
  waiter_service_tokens: [
    'gauge',
    'Always 1. `token` names the tokens of a `service`, also of one that gets no requests. It needs a login.',
  ],
  waiter_service_bottleneck: [
    'gauge',
    '1 while requests wait for a `service` that [more instances do not help](causes.md#when-more-does-not-help).',
  ],
  waiter_instance_starts_total: [
    'counter',
    'Started instances, by `service` and `reason`: `first` (none ran), `replacement` (one had failed) or `scale-up`.',
  ],
  waiter_instance_failures_total: [
    'counter',
    'Failed instances, by `service` and `reason`: `start-failed`, `start-timeout`, `exited`, `memory` or `other`.',
  ],
  waiter_standby_memory_bytes: ['gauge', 'Memory that a `service` uses on [standby](../operations/standby.md).'],
  waiter_standby_seconds_total: ['counter', 'Time that a `service` has spent on standby.'],
  waiter_standby_saved_starts_total: ['counter', 'How often a `service` needed an instance and had one on standby.'],
  waiter_instance_memory_kills_total: ['counter', 'Instances of a `service` that were killed for exceeding `mem`.'],
  waiter_instance_start_seconds: ['histogram', 'Time from the start of an instance until it is healthy, by `service`.'],
} as const

export type MetricName =
  | keyof typeof ROUTER_METRICS
  | keyof typeof SERVICE_METRICS
  | keyof typeof CONTROL_METRICS
  | keyof typeof LEADER_METRICS

const HEADS: ReadonlyMap<string, string> = new Map(
  Object.entries({ ...ROUTER_METRICS, ...SERVICE_METRICS, ...CONTROL_METRICS, ...LEADER_METRICS }).map(
    ([name, [kind, meaning]]) => [name, `# HELP ${name} ${meaning}\n# TYPE ${name} ${kind}`],
  ),
)

/** Returns the header lines that precede a metric's series. */
export function headOf(name: MetricName): string {
  return HEADS.get(name) ?? ''
}
