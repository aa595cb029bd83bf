# Alert rules for Prometheus. Each Waiter cluster is one job. docs/operations/alerts.md says what to do about each alert.
groups:
  - name: waiter-cluster
    rules:
      # The jobs of Waiter, whatever their names are. A job stays in this list while it has targets.
      - record: waiter:jobs
        expr: |
          group by (job) (waiter_info)
          or group by (job) (last_over_time(waiter:jobs[1d])) and on (job) up

      # A job whose targets have gone fires for a day. The last line fires if Prometheus knows no Waiter at all.
      - alert: WaiterDown
        expr: |
          group by (job) (last_over_time(waiter:jobs[1d])) unless on (job) waiter_info
          or absent(last_over_time(waiter:jobs[1d]))
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No node of Waiter answers Prometheus. Check that Waiter runs, and read the error on the page of targets.
          runbook_url: docs/operations/alerts.md#waiterdown

      - alert: WaiterNodeDown
        expr: |
          max by (job, instance) (up) == 0 and on (job) waiter_info
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The node at {{ $labels.instance }} does not answer Prometheus. Check that Waiter runs there.
          runbook_url: docs/operations/alerts.md#waiternodedown

      - alert: WaiterNoLeader
        expr: |
          max by (job) (waiter_control_leader) == 0
          or max by (job) (waiter_leader_connected) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The cluster has no leader, so nothing starts or scales. Bring back a majority of the control nodes.
          runbook_url: docs/operations/alerts.md#waiternoleader

      - alert: WaiterControlNodeDown
        expr: |
          max by (job, node) (waiter_member_up) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The leader cannot reach {{ $labels.node }}. Run `waiter cluster members`.
          runbook_url: docs/operations/alerts.md#waitercontrolnodedown

      - alert: WaiterRouterCutOff
        expr: |
          min by (job, instance) (waiter_leader_connected) == 0 and on (job) waiter_leader_connected == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: A router at {{ $labels.instance }} cannot reach the leader, so it starts no service. Check its network.
          runbook_url: docs/operations/alerts.md#waiterroutercutoff

      - alert: WaiterRouterHangs
        expr: |
          max by (job, instance) (waiter_workers_silent) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: A router process at {{ $labels.instance }} does not answer, but still gets connections. Kill it if it hangs.
          runbook_url: docs/operations/alerts.md#waiterrouterhangs

      # The chart's autoscaler keeps this average at 0.5, and tolerates a tenth more. See docs/operations/sizing.md.
      - alert: WaiterRoutersBusy
        expr: |
          avg by (job) (rate(waiter_process_cpu_seconds_total[5m])) > 0.6
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The average router process uses {{ $value | humanizePercentage }} of a core. Add routers.
          runbook_url: docs/operations/alerts.md#waiterroutersbusy

      - alert: WaiterRouterLags
        expr: |
          max by (job, instance) (histogram_quantile(0.9, rate(waiter_event_loop_delay_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A router process at {{ $labels.instance }} delays its requests, because it is saturated or gets too little CPU.
          runbook_url: docs/operations/alerts.md#waiterrouterlags

      - alert: WaiterPlatformDown
        expr: |
          max by (job, platform) (waiter_platform_up) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The leader cannot reach {{ $labels.platform }}, so no instance starts there. Run `waiter cluster platforms`.
          runbook_url: docs/operations/alerts.md#waiterplatformdown

      # The limit of space is the reserve below which Waiter refuses deployments.
      - alert: WaiterDiskFull
        expr: |
          min by (job, instance, directory) (
            waiter_disk_free_bytes < clamp_max(waiter_disk_size_bytes * 0.05, 256 * 2 ^ 20)
            or waiter_disk_free_inodes_ratio < 0.01
          )
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The disk of the {{ $labels.directory }} directory at {{ $labels.instance }} is full. Free space or inodes.
          description: >-
            {{ with printf "sort_desc(topk(3, waiter_disk_used_bytes{job=%q,instance=%q,directory=%q}))" $labels.job $labels.instance $labels.directory | query -}}
            Largest: {{ range $place, $user := . }}{{ if $place }}, {{ end }}{{ $user.Labels.kind }}
            {{- with $user.Labels.token }} of {{ . }}{{ end }} ({{ humanize1024 $user.Value }}B){{ end }}. {{ end -}}
            Run `waiter disk`.
          runbook_url: docs/operations/alerts.md#waiterdiskfull

      - alert: WaiterDiskNearlyFull
        expr: |
          min by (job, instance, directory) (
            waiter_disk_free_bytes < clamp_max(waiter_disk_size_bytes * 0.15, 20 * 2 ^ 30)
            or waiter_disk_free_inodes_ratio < 0.1
          )
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The disk of the {{ $labels.directory }} directory at {{ $labels.instance }} is nearly full. Free space or inodes.
          runbook_url: docs/operations/alerts.md#waiterdisknearlyfull

      - alert: WaiterSlowDisk
        expr: |
          histogram_quantile(0.9, sum by (job, instance, le) (rate(waiter_control_disk_sync_seconds_bucket[5m]))) > 0.1
          or max by (job, instance) (waiter_control_disk_wait_seconds) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.instance }} delays writes to the Raft log. Move the data directory to a faster disk.
          runbook_url: docs/operations/alerts.md#waiterslowdisk

      - alert: WaiterRedisDown
        expr: |
          max by (job) (waiter_redis_down) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A control node cannot read Redis, so tokens cannot be changed. Its log has the reason.
          runbook_url: docs/operations/alerts.md#waiterredisdown

      - alert: WaiterRedisReadOnly
        expr: |
          max by (job) (waiter_redis_read_only) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Redis refuses writes, so tokens cannot be changed. The log of a control node has the reason.
          runbook_url: docs/operations/alerts.md#waiterredisreadonly

      - alert: WaiterRedisLostTokens
        expr: |
          max by (job) (waiter_redis_lost_tokens) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Redis has lost tokens. Run `waiter cluster recover` to write them back.
          runbook_url: docs/operations/alerts.md#waiterredislosttokens

      # Host names need a login. Without one, the second line gives one alert for each state.
      - alert: WaiterCertificateFailing
        expr: |
          max by (job, name, state, error) (waiter_certificate_state{state=~"failing|renewal-failing"})
            or on (job) max by (job, state) (waiter_certificates{state=~"failing|renewal-failing"} > 0)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A certificate is {{ $labels.state }}{{ with $labels.name }} ({{ . }}, {{ $labels.error }}){{ end }}. Run `waiter status --all`.
          runbook_url: docs/operations/alerts.md#waitercertificatefailing

      # The limit is a week, or a quarter of the lifetime of a short-lived certificate.
      - alert: WaiterCertificateFileExpiring
        expr: |
          min by (job, instance, certificate) (
            waiter_certificate_file_expiry_timestamp_seconds - time() < clamp_max(
              (waiter_certificate_file_expiry_timestamp_seconds - waiter_certificate_file_start_timestamp_seconds) / 4,
              7 * 86400
            )
          )
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The certificate in server-options.certificates.{{ $labels.certificate }} at {{ $labels.instance }} is about to expire, or has expired. Replace its files.
          runbook_url: docs/operations/alerts.md#waitercertificatefileexpiring

  # Each of these alerts gets the label `token` if Prometheus has a login, and fires without that label otherwise.
  - name: waiter-services
    rules:
      # Nodes may disagree on the tokens of a service for a moment, so the list that was seen most often wins.
      - record: waiter:service_tokens
        expr: |
          group by (job, service, token) (
            topk by (job, service) (
              1,
              count_over_time(waiter_service_info{token!=""}[15m]) or count_over_time(waiter_service_tokens[15m])
            )
          )

      # increase() misses what a series has counted before its first scrape, which is all that a waking service may have.
      # So the next three rules take the whole value of a series that is new on a process that Prometheus already knew.
      - record: waiter:responses:recent
        expr: |
          sum by (job, service, status) (
            (waiter_responses_total unless waiter_responses_total offset 3m)
              and on (job, instance, worker) waiter_info offset 3m
            or increase(waiter_responses_total[3m])
          ) > 0

      - record: waiter:queue_timeouts:recent
        expr: |
          sum by (job, service) (
            (waiter_queue_timeouts_total unless waiter_queue_timeouts_total offset 3m)
              and on (job, instance, worker) waiter_info offset 3m
            or increase(waiter_queue_timeouts_total[3m])
          ) > 0

      - record: waiter:instance_failures:recent
        expr: |
          sum by (job, service, reason) (
            (waiter_instance_failures_total unless waiter_instance_failures_total offset 15m)
              and on (job, instance) waiter_control_up offset 15m == 1
            or increase(waiter_instance_failures_total[15m])
          ) > 0

      # A single error gives no ratio, however few requests there are.
      - record: waiter:error_ratio:recent
        expr: |
          (sum by (job, service) (waiter:responses:recent{status=~"5.."}) >= 2)
          / sum by (job, service) (waiter:responses:recent)

      - record: waiter:requests_without_instance
        expr: |
          sum by (job, service) (waiter_requests_waiting) > 0
          and max by (job, service) (waiter_instances_healthy) == 0

      # The queue may be empty at some scrapes.
      - record: waiter:bottlenecks
        expr: |
          max by (job, service) (avg_over_time(waiter_service_bottleneck[3m])) > 0.5

      - record: waiter:withdrawn_versions
        expr: |
          max by (job, service) (waiter_version_withdrawn) > 0

      - alert: WaiterServiceErrors
        expr: |
          (
            waiter:error_ratio:recent * on (job, service) group_left (token) waiter:service_tokens
            or on (job, service) waiter:error_ratio:recent
          ) > 0.05
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests for {{ or $labels.token $labels.service }} fail. Run `waiter explain {{ $labels.service }}`."
          runbook_url: docs/operations/alerts.md#waiterserviceerrors

      - alert: WaiterQueueTimeouts
        expr: |
          waiter:queue_timeouts:recent * on (job, service) group_left (token) waiter:service_tokens
          or on (job, service) waiter:queue_timeouts:recent
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Requests for {{ or $labels.token $labels.service }} time out in the queue. Run `waiter explain {{ $labels.service }}`.
          runbook_url: docs/operations/alerts.md#waiterqueuetimeouts

      - alert: WaiterRequestsWaitButNothingStarts
        expr: |
          waiter:requests_without_instance * on (job, service) group_left (token) waiter:service_tokens
          or on (job, service) waiter:requests_without_instance
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: Requests wait for {{ or $labels.token $labels.service }}, and it has no healthy instance. Run `waiter ping -s {{ $labels.service }}`.
          runbook_url: docs/operations/alerts.md#waiterrequestswaitbutnothingstarts

      - alert: WaiterMoreInstancesDoNotHelp
        expr: |
          waiter:bottlenecks * on (job, service) group_left (token) waiter:service_tokens
          or on (job, service) waiter:bottlenecks
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Requests wait for {{ or $labels.token $labels.service }}, and more instances give no more answers. Run `waiter explain {{ $labels.service }}`.
          runbook_url: docs/operations/alerts.md#waitermoreinstancesdonothelp

      - alert: WaiterInstancesKeepFailing
        expr: |
          (
            waiter:instance_failures:recent * on (job, service) group_left (token) waiter:service_tokens
            or on (job, service) waiter:instance_failures:recent
          ) > 3
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Instances of {{ or $labels.token $labels.service }} keep failing ({{ $labels.reason }}). Run `waiter logs -s {{ $labels.service }}`.
          runbook_url: docs/operations/alerts.md#waiterinstanceskeepfailing

      - alert: WaiterVersionWithdrawn
        expr: |
          waiter:withdrawn_versions * on (job, service) group_left (token) waiter:service_tokens
          or on (job, service) waiter:withdrawn_versions
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: A new version of {{ or $labels.token $labels.service }} was bad, and the previous one serves. Run `waiter explain {{ $labels.service }}`.
          runbook_url: docs/operations/alerts.md#waiterversionwithdrawn
