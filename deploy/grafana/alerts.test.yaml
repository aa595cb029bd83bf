# promtool test rules deploy/grafana/alerts.test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: WaiterRequestsWaitButNothingStarts, a busy or idle service is fine
    interval: 1m
    input_series:
      - { series: 'waiter_requests_waiting{job="waiter",service="stuck"}', values: "3x30" }
      - { series: 'waiter_instances_healthy{job="waiter",service="stuck"}', values: "0x30" }
      - { series: 'waiter_requests_waiting{job="waiter",service="busy"}', values: "3x30" }
      - { series: 'waiter_instances_healthy{job="waiter",service="busy"}', values: "2x30" }
      - { series: 'waiter_requests_waiting{job="waiter",service="idle"}', values: "0x30" }
      - { series: 'waiter_instances_healthy{job="waiter",service="idle"}', values: "0x30" }
    alert_rule_test:
      - { alertname: WaiterRequestsWaitButNothingStarts, eval_time: 1m, exp_alerts: [] }
      - alertname: WaiterRequestsWaitButNothingStarts
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job: waiter, severity: critical, service: stuck }
            exp_annotations:
              summary: Requests wait for stuck, and it has no healthy instance. Run `waiter ping -s` with this id.

  - name: WaiterNoLeader, an election is fine
    interval: 1m
    input_series:
      - { series: 'waiter_control_leader{job="waiter",instance="a"}', values: "1 0x30" }
      - { series: 'waiter_control_leader{job="waiter",instance="b"}', values: "0 0 1 1 1 0x30" }
    alert_rule_test:
      - { alertname: WaiterNoLeader, eval_time: 1m, exp_alerts: [] }
      - alertname: WaiterNoLeader
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job: waiter, severity: critical }
            exp_annotations:
              summary: The cluster has no leader, so nothing starts or scales. Bring back a majority of the control nodes.

  - name: WaiterSlowDisk, a fast disk is fine
    interval: 1m
    input_series:
      - { series: 'waiter_control_disk_sync_seconds_bucket{job="waiter",instance="slow",le="0.1"}', values: "0x30" }
      - { series: 'waiter_control_disk_sync_seconds_bucket{job="waiter",instance="slow",le="0.5"}', values: "0+10x30" }
      - { series: 'waiter_control_disk_sync_seconds_bucket{job="waiter",instance="slow",le="+Inf"}', values: "0+10x30" }
      - { series: 'waiter_control_disk_sync_seconds_bucket{job="waiter",instance="fast",le="0.1"}', values: "0+10x30" }
      - { series: 'waiter_control_disk_sync_seconds_bucket{job="waiter",instance="fast",le="0.5"}', values: "0+10x30" }
      - { series: 'waiter_control_disk_sync_seconds_bucket{job="waiter",instance="fast",le="+Inf"}', values: "0+10x30" }
      - { series: 'waiter_control_disk_wait_seconds{job="waiter",instance="hung"}', values: "0+60x30" }
    alert_rule_test:
      - { alertname: WaiterSlowDisk, eval_time: 1m, exp_alerts: [] }
      - alertname: WaiterSlowDisk
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job: waiter, severity: warning, instance: slow }
            exp_annotations:
              summary: The disk of slow delays writes to the Raft log. Move the data directory to a faster disk.
          - exp_labels: { job: waiter, severity: warning, instance: hung }
            exp_annotations:
              summary: The disk of hung delays writes to the Raft log. Move the data directory to a faster disk.

  - name: WaiterControlNodeDown, only the unreachable node fires
    interval: 1m
    input_series:
      - { series: 'waiter_member_up{job="waiter",node="a"}', values: "1x30" }
      - { series: 'waiter_member_up{job="waiter",node="b"}', values: "0x30" }
    alert_rule_test:
      - { alertname: WaiterControlNodeDown, eval_time: 1m, exp_alerts: [] }
      - alertname: WaiterControlNodeDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job: waiter, severity: warning, node: b }
            exp_annotations:
              summary: The leader cannot reach b. Run `waiter cluster members`.

  - name: WaiterInstancesKeepFailing, a single failure is fine
    interval: 1m
    input_series:
      - { series: 'waiter_instance_failures_total{job="waiter",service="hog",reason="memory"}', values: "0+1x30" }
      - { series: 'waiter_instance_failures_total{job="waiter",service="once",reason="exited"}', values: "0x10 1x20" }
    alert_rule_test:
      - { alertname: WaiterInstancesKeepFailing, eval_time: 1m, exp_alerts: [] }
      - alertname: WaiterInstancesKeepFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job: waiter, severity: warning, service: hog, reason: memory }
            exp_annotations:
              summary: Instances of hog keep failing (memory). Run `waiter logs -s` with this id.

  - name: WaiterRedisDown, a short failover is fine
    interval: 1m
    input_series:
      - { series: 'waiter_redis_down{job="waiter",instance="a"}', values: "0 1 0 0 1x30" }
      - { series: 'waiter_redis_down{job="waiter",instance="b"}', values: "0x30" }
    alert_rule_test:
      - { alertname: WaiterRedisDown, eval_time: 1m, exp_alerts: [] }
      - alertname: WaiterRedisDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job: waiter, severity: critical }
            exp_annotations:
              summary: A control node cannot read Redis, so tokens cannot be changed. Its log has the reason.

  - name: WaiterRedisReadOnly, a short refusal is fine
    interval: 1m
    input_series:
      - { series: 'waiter_redis_read_only{job="waiter",instance="a"}', values: "0 1 0 0 1x30" }
      - { series: 'waiter_redis_read_only{job="waiter",instance="b"}', values: "0x30" }
    alert_rule_test:
      - { alertname: WaiterRedisReadOnly, eval_time: 1m, exp_alerts: [] }
      - alertname: WaiterRedisReadOnly
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job: waiter, severity: warning }
            exp_annotations:
              summary: Redis refuses writes, so tokens cannot be changed. The log of a control node has the reason.

  - name: WaiterRedisLostTokens, a loss that ends at once is fine
    interval: 1m
    input_series:
      - { series: 'waiter_redis_lost_tokens{job="waiter",instance="a"}', values: "0 1 0 0 1x30" }
      - { series: 'waiter_redis_lost_tokens{job="waiter",instance="b"}', values: "0x30" }
    alert_rule_test:
      - { alertname: WaiterRedisLostTokens, eval_time: 1m, exp_alerts: [] }
      - alertname: WaiterRedisLostTokens
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job: waiter, severity: critical }
            exp_annotations:
              summary: Redis has lost tokens. Run `waiter cluster recover` to write them back.

  - name: WaiterCertificateFailing, with the name if Prometheus has a login
    interval: 1m
    input_series:
      - {
          series: 'waiter_certificate_state{job="waiter",instance="a",name="shop.example.com",state="failing",error="dns"}',
          values: "1x30",
        }
      - {
          series: 'waiter_certificate_state{job="waiter",instance="b",name="shop.example.com",state="failing",error="dns"}',
          values: "1x30",
        }
      - {
          series: 'waiter_certificate_state{job="waiter",instance="a",name="www.example.com",state="valid"}',
          values: "1x30",
        }
      - { series: 'waiter_certificates{job="waiter",instance="a",state="failing"}', values: "1x30" }
      - { series: 'waiter_certificates{job="anonymous",instance="c",state="failing"}', values: "0x30" }
      - { series: 'waiter_certificates{job="anonymous",instance="c",state="renewal-failing"}', values: "2x30" }
    alert_rule_test:
      - { alertname: WaiterCertificateFailing, eval_time: 10m, exp_alerts: [] }
      - alertname: WaiterCertificateFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job: waiter, severity: warning, name: shop.example.com, state: failing, error: dns }
            exp_annotations:
              summary: A certificate is failing (shop.example.com, dns). Run `waiter status --all`.
          - exp_labels: { job: anonymous, severity: warning, state: renewal-failing }
            exp_annotations:
              summary: A certificate is renewal-failing. Run `waiter status --all`.
