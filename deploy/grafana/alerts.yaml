# Alert rules for Prometheus. Each Waiter cluster is one job. See docs/operations/monitoring.md.
groups:
  - name: waiter
    rules:
      - alert: WaiterRequestsWaitButNothingStarts
        expr: |
          sum by (job, service) (waiter_requests_waiting) > 0
          and max by (job, service) (waiter_instances_healthy) == 0
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: Requests wait for {{ $labels.service }}, and it has no healthy instance. Run `waiter ping -s` with this id.

      - alert: WaiterNoLeader
        expr: |
          max by (job) (waiter_control_leader) == 0
          or max by (job) (waiter_leader_connected) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The cluster has no leader, so nothing starts or scales. Bring back a majority of the control nodes.

      - alert: WaiterSlowDisk
        expr: |
          histogram_quantile(0.9, sum by (job, instance, le) (rate(waiter_control_disk_sync_seconds_bucket[5m]))) > 0.1
          or max by (job, instance) (waiter_control_disk_wait_seconds) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.instance }} delays writes to the Raft log. Move the data directory to a faster disk.

      - alert: WaiterControlNodeDown
        expr: |
          max by (job, node) (waiter_member_up) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The leader cannot reach {{ $labels.node }}. Run `waiter cluster members`.

      - alert: WaiterInstancesKeepFailing
        expr: |
          sum by (job, service, reason) (increase(waiter_instance_failures_total[15m])) > 3
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Instances of {{ $labels.service }} keep failing ({{ $labels.reason }}). Run `waiter logs -s` with this id.

      - alert: WaiterRedisDown
        expr: |
          max by (job) (waiter_redis_down) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A control node cannot read Redis, so tokens cannot be changed. Its log has the reason.

      - alert: WaiterRedisReadOnly
        expr: |
          max by (job) (waiter_redis_read_only) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Redis refuses writes, so tokens cannot be changed. The log of a control node has the reason.

      - alert: WaiterRedisLostTokens
        expr: |
          max by (job) (waiter_redis_lost_tokens) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Redis has lost tokens. Run `waiter cluster recover` to write them back.

      # Host names need a login. Without one, the second line gives one alert for each state.
      - alert: WaiterCertificateFailing
        expr: |
          max by (job, name, state, error) (waiter_certificate_state{state=~"failing|renewal-failing"})
            or on (job) max by (job, state) (waiter_certificates{state=~"failing|renewal-failing"} > 0)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A certificate is {{ $labels.state }}{{ with $labels.name }} ({{ . }}, {{ $labels.error }}){{ end }}. Run `waiter status --all`.
