# promtool test rules deploy/grafana/alerts.test.yaml
# These tests use the real durations. test/monitoring/alerts.test.ts causes the conditions in a cluster.
rule_files: [alerts.yaml]
evaluation_interval: 1m
group_eval_order: [waiter-cluster, waiter-services]
tests:
  - name: nothing fires for short interruptions, a cold start, a burst of errors or a few failures
    interval: 1m
    input_series:
      - { series: 'up{job="j",instance="a"}', values: "1x20 0 1x20" }
      - { series: 'up{job="j",instance="b"}', values: "1x19 0x3 1x20" }
      - { series: 'up{job="not-waiter",instance="c"}', values: "0x40" }
      - { series: 'waiter_info{job="j",instance="a"}', values: "1x20 stale 1x20" }
      - { series: 'waiter_control_leader{job="j",instance="a"}', values: "1 0 1x40" }
      - { series: 'waiter_leader_connected{job="j",instance="a"}', values: "1 0 1x40" }
      - { series: 'waiter_leader_connected{job="j",instance="b"}', values: "1 0 0 1x40" }
      - { series: 'waiter_member_up{job="j",node="b"}', values: "1 0 0 0 1x40" }
      - { series: 'waiter_platform_up{job="j",platform="east"}', values: "1 0 0 1x40" }
      - { series: 'waiter_workers_silent{job="j",instance="a"}', values: "0 1 0x40" }
      - { series: 'waiter_redis_down{job="j",instance="a"}', values: "0 1 0x40" }
      - { series: 'waiter_redis_read_only{job="j",instance="a"}', values: "0 1 1 0x40" }
      - { series: 'waiter_redis_lost_tokens{job="j",instance="a"}', values: "0 1 0x40" }
      - { series: 'waiter_requests_waiting{job="j",service="cold"}', values: "0 3 3 0x40" }
      - { series: 'waiter_instances_healthy{job="j",service="cold"}', values: "0 0 0 1x10 0x30" }
      - { series: 'waiter_requests_waiting{job="j",service="busy"}', values: "3x40" }
      - { series: 'waiter_instances_healthy{job="j",service="busy"}', values: "2x40" }
      - { series: 'waiter_responses_total{job="j",instance="a",service="busy",status="200"}', values: "0+100x40" }
      - { series: 'waiter_responses_total{job="j",instance="a",service="busy",status="404"}', values: "0+100x40" }
      - { series: 'waiter_responses_total{job="j",instance="a",service="busy",status="500"}', values: "0+4x40" }
      - { series: 'waiter_responses_total{job="j",instance="a",service="burst",status="503"}', values: "0x9 500x30" }
      - { series: 'waiter_queue_timeouts_total{job="j",instance="a",service="burst"}', values: "0x9 500x30" }
      - { series: 'waiter_instance_failures_total{job="j",service="once",reason="exited"}', values: "0x10 1x30" }
      # Prometheus has just begun to scrape this node, so its failures may be old.
      - { series: 'waiter_control_up{job="j",instance="b"}', values: "_x20 1x20" }
      - { series: 'waiter_instance_failures_total{job="j",instance="b",service="old"}', values: "_x20 9x20" }
      # The autoscaler tolerates 0.55 cores. Router b is full for five minutes.
      - { series: 'waiter_process_cpu_seconds_total{job="j",instance="a"}', values: "0+33x40" }
      - { series: 'waiter_process_cpu_seconds_total{job="j",instance="b"}', values: "0+33x10 390+60x4 663+33x25" }
      - {
          series: 'waiter_event_loop_delay_seconds_bucket{job="j",instance="b",le="0.1"}',
          values: "0+99x10 990x4 1089+99x25",
        }
      - { series: 'waiter_event_loop_delay_seconds_bucket{job="j",instance="b",le="0.5"}', values: "0+100x40" }
      - { series: 'waiter_event_loop_delay_seconds_bucket{job="j",instance="b",le="+Inf"}', values: "0+100x40" }
      # A tenth of this disk is 100 GB.
      - { series: 'waiter_disk_size_bytes{job="j",instance="a"}', values: "1e12x40" }
      - { series: 'waiter_disk_free_bytes{job="j",instance="a"}', values: "1e11x40" }
      - { series: 'waiter_control_disk_sync_seconds_bucket{job="j",instance="a",le="0.1"}', values: "0+10x40" }
      - { series: 'waiter_control_disk_sync_seconds_bucket{job="j",instance="a",le="+Inf"}', values: "0+10x40" }
      # This certificate lasts for a day.
      - { series: 'waiter_certificate_file_start_timestamp_seconds{job="j"}', values: "0x40" }
      - { series: 'waiter_certificate_file_expiry_timestamp_seconds{job="j"}', values: "86400x40" }
    promql_expr_test:
      - { expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 40m, exp_samples: [] }

  - name: Prometheus knows no Waiter
    interval: 1m
    input_series:
      - { series: 'up{job="waiter",instance="a"}', values: "0x10" }
    promql_expr_test:
      - expr: &firing group without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="WaiterDown"}', value: 1 }]

  - name: one cluster is down, one has lost its targets, and one has lost a node
    interval: 1m
    input_series:
      - { series: 'up{job="down",instance="a"}', values: "1 0x30" }
      - { series: 'waiter_info{job="down",instance="a"}', values: "1 stale" }
      - { series: 'up{job="gone",instance="b"}', values: "1 stale" }
      - { series: 'waiter_info{job="gone",instance="b"}', values: "1 stale" }
      - { series: 'up{job="j",instance="c"}', values: "1x30" }
      - { series: 'waiter_info{job="j",instance="c"}', values: "1x30" }
      - { series: 'up{job="j",instance="d"}', values: "0x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="WaiterDown",job="down"}', value: 1 }
          - { labels: '{alertname="WaiterDown",job="gone"}', value: 1 }
          - { labels: '{alertname="WaiterNodeDown",job="j",instance="d"}', value: 1 }

  - name: the routers of one cluster are too few, and in another only one router process is full
    interval: 1m
    input_series:
      - { series: 'waiter_info{job="few",instance="a"}', values: "1x30" }
      - { series: 'waiter_process_cpu_seconds_total{job="few",instance="a",worker="1"}', values: "0+39x30" }
      - { series: 'waiter_process_cpu_seconds_total{job="few",instance="a",worker="2"}', values: "0+36x30" }
      - { series: 'waiter_process_cpu_seconds_total{job="uneven",instance="b",worker="1"}', values: "0+60x30" }
      - { series: 'waiter_process_cpu_seconds_total{job="uneven",instance="b",worker="2"}', values: "0+6x30" }
      - {
          series: 'waiter_event_loop_delay_seconds_bucket{job="uneven",instance="b",worker="1",le="0.1"}',
          values: "0+5x30",
        }
      - {
          series: 'waiter_event_loop_delay_seconds_bucket{job="uneven",instance="b",worker="1",le="0.5"}',
          values: "0+10x30",
        }
      - {
          series: 'waiter_event_loop_delay_seconds_bucket{job="uneven",instance="b",worker="1",le="+Inf"}',
          values: "0+10x30",
        }
      - {
          series: 'waiter_event_loop_delay_seconds_bucket{job="uneven",instance="b",worker="2",le="0.1"}',
          values: "0+600x30",
        }
      - {
          series: 'waiter_event_loop_delay_seconds_bucket{job="uneven",instance="b",worker="2",le="+Inf"}',
          values: "0+600x30",
        }
    promql_expr_test:
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="WaiterRoutersBusy",job="few"}', value: 1 }
          - { labels: '{alertname="WaiterRouterLags",job="uneven",instance="b"}', value: 1 }

  - name: disks are slow, hang, or run out of inodes, and certificates run out
    interval: 1m
    input_series:
      - { series: 'waiter_info{job="j"}', values: "1x30" }
      - { series: 'waiter_control_disk_sync_seconds_bucket{job="j",instance="slow",le="0.1"}', values: "0x30" }
      - { series: 'waiter_control_disk_sync_seconds_bucket{job="j",instance="slow",le="0.5"}', values: "0+10x30" }
      - { series: 'waiter_control_disk_sync_seconds_bucket{job="j",instance="slow",le="+Inf"}', values: "0+10x30" }
      - { series: 'waiter_control_disk_wait_seconds{job="j",instance="hung"}', values: "0+60x30" }
      - { series: 'waiter_disk_free_inodes_ratio{job="j",instance="a"}', values: "0x30" }
      - { series: 'waiter_certificate_file_start_timestamp_seconds{job="j"}', values: "-7000000x30" }
      - { series: 'waiter_certificate_file_expiry_timestamp_seconds{job="j"}', values: "600000x30" }
      - {
          series: 'waiter_certificate_state{job="j",name="a.test",state="renewal-failing",error="dns"}',
          values: "1x30",
        }
      - { series: 'waiter_certificate_state{job="j",name="b.test",state="valid"}', values: "1x30" }
      - { series: 'waiter_certificates{job="j",state="renewal-failing"}', values: "1x30" }
      - { series: 'waiter_certificates{job="anonymous",state="failing"}', values: "0x30" }
      - { series: 'waiter_certificates{job="anonymous",state="renewal-failing"}', values: "2x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="WaiterSlowDisk",job="j",instance="slow"}', value: 1 }
          - { labels: '{alertname="WaiterSlowDisk",job="j",instance="hung"}', value: 1 }
          - { labels: '{alertname="WaiterDiskFull",job="j",instance="a"}', value: 1 }
          - { labels: '{alertname="WaiterDiskNearlyFull",job="j",instance="a"}', value: 1 }
          - { labels: '{alertname="WaiterCertificateFileExpiring",job="j"}', value: 1 }
          - labels: '{alertname="WaiterCertificateFailing",job="j",name="a.test",state="renewal-failing",error="dns"}'
            value: 1
          - { labels: '{alertname="WaiterCertificateFailing",job="anonymous",state="renewal-failing"}', value: 1 }

  - name: a full disk is named with its three largest users, if they are known
    interval: 1m
    input_series:
      - { series: 'waiter_disk_free_inodes_ratio{job="j",instance="a",directory="data"}', values: "0x5" }
      - { series: 'waiter_disk_free_inodes_ratio{job="j",instance="b",directory="data"}', values: "0x5" }
      - { series: 'waiter_disk_used_bytes{job="j",instance="a",directory="data",kind="logs"}', values: "1024x5" }
      - { series: 'waiter_disk_used_bytes{job="j",instance="a",directory="data",kind="other"}', values: "2048x5" }
      - { series: 'waiter_disk_used_bytes{job="j",instance="a",directory="data",kind="store"}', values: "1x5" }
      - series: 'waiter_disk_used_bytes{job="j",instance="a",directory="data",kind="data-directory",token="shop"}'
        values: "3145728x5"
    alert_rule_test:
      - alertname: WaiterDiskFull
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical, job: j, instance: a, directory: data }
            exp_annotations:
              summary: The disk of the data directory at a is full. Free space or inodes.
              description: "Largest: data-directory of shop (3MiB), other (2kiB), logs (1kiB). Run `waiter disk`."
              runbook_url: docs/operations/alerts.md#waiterdiskfull
          - exp_labels: { severity: critical, job: j, instance: b, directory: data }
            exp_annotations:
              summary: The disk of the data directory at b is full. Free space or inodes.
              description: Run `waiter disk`.
              runbook_url: docs/operations/alerts.md#waiterdiskfull

  - name: alerts about a service fire without its token
    interval: 1m
    input_series:
      - { series: 'waiter_info{job="j"}', values: "1x30" }
      - { series: 'waiter_responses_total{job="j",service="s",status="503"}', values: "0+1x30" }
      - { series: 'waiter_queue_timeouts_total{job="j",service="s"}', values: "0+1x30" }
      - { series: 'waiter_requests_waiting{job="j",service="s"}', values: "3x30" }
      - { series: 'waiter_instances_healthy{job="j",service="s"}', values: "0x30" }
      - { series: 'waiter_instance_failures_total{job="j",service="s",reason="memory"}', values: "0+1x30" }
      - { series: 'waiter_version_withdrawn{job="j",service="s"}', values: "1x30" }
      - { series: 'waiter_service_bottleneck{job="j",service="s"}', values: "1x16 0 1x12" }
      - { series: 'waiter_service_bottleneck{job="j",service="brief"}', values: "0x15 1 1 1 0x11" }
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="WaiterServiceErrors",job="j",service="s"}', value: 1 }
          - { labels: '{alertname="WaiterQueueTimeouts",job="j",service="s"}', value: 1 }
          - { labels: '{alertname="WaiterRequestsWaitButNothingStarts",job="j",service="s"}', value: 1 }
          - { labels: '{alertname="WaiterInstancesKeepFailing",job="j",service="s",reason="memory"}', value: 1 }
          - { labels: '{alertname="WaiterVersionWithdrawn",job="j",service="s"}', value: 1 }
          - { labels: '{alertname="WaiterMoreInstancesDoNotHelp",job="j",service="s"}', value: 1 }
    alert_rule_test:
      - alertname: WaiterQueueTimeouts
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job: j, severity: warning, service: s }
            exp_annotations:
              summary: Requests for s time out in the queue. Run `waiter explain s`.
              runbook_url: docs/operations/alerts.md#waiterqueuetimeouts

  - name: an alert names the token once, although routers disagree
    interval: 1m
    input_series:
      - { series: 'waiter_service_info{job="j",instance="a",service="s",token="shop"}', values: "1x30" }
      - { series: 'waiter_service_info{job="j",instance="b",service="s",token=""}', values: "1x30" }
      - { series: 'waiter_service_info{job="j",instance="c",service="s",token="shop,www"}', values: "_x5 1x25" }
      - { series: 'waiter_responses_total{job="j",instance="a",service="s",status="200"}', values: "0+72x30" }
      - { series: 'waiter_responses_total{job="j",instance="b",service="s",status="500"}', values: "0+28x30" }
    alert_rule_test:
      - alertname: WaiterServiceErrors
        eval_time: 7m
        exp_alerts:
          - exp_labels: { job: j, severity: critical, service: s, token: shop }
            exp_annotations:
              summary: 28% of the requests for shop fail. Run `waiter explain s`.
              runbook_url: docs/operations/alerts.md#waiterserviceerrors

  - name: failures before the first scrape of a service count, and the leader names a service without requests
    interval: 1m
    input_series:
      - { series: 'waiter_info{job="j",instance="a",worker="1"}', values: "1x30" }
      - { series: 'waiter_control_up{job="j",instance="a"}', values: "1x30" }
      - {
          series: 'waiter_responses_total{job="j",instance="a",worker="1",service="s",status="500"}',
          values: "_x20 2x9",
        }
      - { series: 'waiter_instance_failures_total{job="j",instance="a",service="s"}', values: "_x20 4x9" }
      - { series: 'waiter_service_tokens{job="j",instance="a",service="s",token="job"}', values: "_x20 1x9" }
    promql_expr_test:
      - expr: waiter:error_ratio:recent
        eval_time: 21m
        exp_samples: [{ labels: 'waiter:error_ratio:recent{job="j",service="s"}', value: 1 }]
      - expr: *firing
        eval_time: 27m
        exp_samples: [{ labels: '{alertname="WaiterInstancesKeepFailing",job="j",service="s",token="job"}', value: 1 }]
