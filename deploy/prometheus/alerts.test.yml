# Tests for the alerting rules. Run them with: promtool test rules alerts.test.yml
# Each case lists all alerts that fire at a time, so it also shows that the others stay quiet. Samples are a minute apart.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: a failover and a restart are quiet
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1 1 0 1x30 }
      - { series: 'up{job="corvo", instance="b"}', values: 1x33 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1 1 stale 1x30 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="b"}', values: 1 1 0 1x30 }
      - { series: 'corvo_peer_reachable{job="corvo", instance="b", node="a"}', values: 1 1 0 1x30 }
      - { series: 'corvo_condition{job="corvo", instance="b", kind="scheduler_stalled"}', values: _x3 1 stale }
      - { series: 'corvo_cluster_repairs_total{job="corvo", instance="a"}', values: 1 1 stale 1x30 }
      - { series: 'corvo_queue_dead_total{job="corvo", instance="a", queue="mail"}', values: 50 50 stale 0x30 }
      - { series: 'corvo_queue_dead_total{job="corvo", instance="b", queue="mail"}', values: 0x33 }
      - { series: 'corvo_queue_completed_total{job="corvo", instance="a", queue="mail"}', values: 90 99 stale 0x30 }
      - { series: 'corvo_queue_lease_expiries_total{job="corvo", instance="a", queue="mail"}', values: 50 50 stale 0x30 }
    promql_expr_test:
      - eval_time: 2m
        expr: &firing count without (alertstate, severity, job) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 3m
        expr: *firing
        exp_samples: []
      - eval_time: 4m
        expr: *firing
        exp_samples: []
      - eval_time: 30m
        expr: *firing
        exp_samples: []

  - name: a flag differs during a rolling restart, and later for good
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_condition{job="corvo", instance="a", kind="settings_differ", subject="retention"}', values: 1x10 stale 1x30 }
    promql_expr_test:
      - eval_time: 20m
        expr: *firing
        exp_samples: []
      - eval_time: 30m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoSettingsDiffer", subject="retention"}', value: 1 }

  - name: a certificate is not renewed, and expires
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_condition{job="corvo", instance="a", kind="certificate_expiring"}', values: _x11 1x6 stale }
      - { series: 'corvo_condition{job="corvo", instance="a", kind="certificate_expired"}', values: _x18 1x9 }
    promql_expr_test:
      - eval_time: 10m
        expr: *firing
        exp_samples: []
      - eval_time: 20m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoCertificateExpiring", instance="a"}', value: 1 }

  - name: one disk will be full tomorrow, and another only seems so during a burst
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_condition{job="corvo", instance="a", kind="disk_full_soon"}', values: 1x30 }
      - { series: 'corvo_condition{job="corvo", instance="b", kind="disk_full_soon"}', values: _x13 1x10 }
    promql_expr_test:
      - eval_time: 20m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoDiskFullSoon", instance="a"}', value: 1 }

  - name: one disk becomes slow, and another is slow for a minute
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_condition{job="corvo", instance="a", kind="disk_slow"}', values: _x11 1x30 }
      - { series: 'corvo_condition{job="corvo", instance="b", kind="disk_slow"}', values: _x10 1 stale }
    promql_expr_test:
      - eval_time: 14m
        expr: *firing
        exp_samples: []
      - eval_time: 25m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoDiskSlow", instance="a"}', value: 1 }

  - name: two of three nodes are down
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x10 }
      - { series: 'up{job="corvo", instance="b"}', values: 1 0x9 }
      - { series: 'up{job="corvo", instance="c"}', values: 1 0x9 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1 0x9 }
      - { series: 'corvo_peer_reachable{job="corvo", instance="a", node="b"}', values: 1 0x9 }
      - { series: 'corvo_peer_reachable{job="corvo", instance="a", node="c"}', values: 1 0x9 }
    promql_expr_test:
      - eval_time: 2m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoNoLeader"}', value: 1 }
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoNoLeader"}', value: 1 }
          - { labels: '{alertname="CorvoNodeDown", node="b"}', value: 1 }
          - { labels: '{alertname="CorvoNodeDown", node="c"}', value: 1 }
          - { labels: '{alertname="CorvoScrapeFailing", instance="b"}', value: 1 }
          - { labels: '{alertname="CorvoScrapeFailing", instance="c"}', value: 1 }

  - name: a single node is down
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1 0x9 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1 stale }
    promql_expr_test:
      - eval_time: 2m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoNoLeader"}', value: 1 }

  - name: nothing is scraped
    interval: 1m
    promql_expr_test:
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoScrapeFailing"}', value: 1 }

  - name: a node is cut off, and only that node is reported
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x10 }
      - { series: 'up{job="corvo", instance="c"}', values: 1x10 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1x10 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="c"}', values: 0x10 }
      - { series: 'corvo_peer_reachable{job="corvo", instance="a", node="b"}', values: 1x10 }
      - { series: 'corvo_peer_reachable{job="corvo", instance="a", node="c"}', values: 0x10 }
      - { series: 'corvo_peer_reachable{job="corvo", instance="b", node="a"}', values: 1x10 }
      - { series: 'corvo_peer_reachable{job="corvo", instance="b", node="c"}', values: 0x10 }
      - { series: 'corvo_peer_reachable{job="corvo", instance="c", node="a"}', values: 0x10 }
      - { series: 'corvo_peer_reachable{job="corvo", instance="c", node="b"}', values: 0x10 }
    promql_expr_test:
      - eval_time: 5m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoNodeDown", node="c"}', value: 1 }

  - name: a node is damaged and repairs itself
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_condition{job="corvo", instance="b", kind="node_damaged", subject="b"}', values: _ 1 1 1 stale }
      - { series: 'corvo_cluster_repairs_total{job="corvo", instance="b"}', values: 0 stale _ _ 1x80 }
    promql_expr_test:
      - eval_time: 3m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoNodeDamaged", subject="b"}', value: 1 }
      - eval_time: 5m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoNodeRepaired", instance="b"}', value: 1 }
      - eval_time: 70m
        expr: *firing
        exp_samples: []

  - name: one node has lost a record, and another waits for a copy and then gets it
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x20 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1x20 }
      - { series: 'corvo_condition{job="corvo", instance="a", kind="records_lost"}', values: 1x9 stale }
      - { series: 'corvo_condition{job="corvo", instance="b", kind="records_damaged"}', values: 1x9 stale }
      - { series: 'corvo_archive_repaired_records_total{job="corvo", instance="b"}', values: 0x9 2x10 }
    promql_expr_test:
      - eval_time: 3m
        expr: *firing
        exp_samples: []
      - eval_time: 7m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoRecordsDamaged", instance="a"}', value: 1 }
          - { labels: '{alertname="CorvoRecordsDamaged", instance="b"}', value: 1 }
      - eval_time: 12m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoNodeRepaired", instance="b"}', value: 1 }

  - name: a node has found another cluster
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x9 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1x9 }
      - { series: 'corvo_condition{job="corvo", instance="a", kind="other_cluster"}', values: 1x9 }
    promql_expr_test:
      - eval_time: 3m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoTwoClusters"}', value: 1 }

  - name: a node has diverged
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_condition{job="corvo", instance="b", kind="node_diverged", subject="b"}', values: _ 1x4 }
    promql_expr_test:
      - eval_time: 1m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoNodeDiverged", instance="b"}', value: 1 }

  - name: the disk of a node that leads only the second shard fills up, long after that of a follower
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_condition{job="corvo", instance="a", kind="disk_low"}', values: _x3 1x17 }
      - { series: 'corvo_condition{job="corvo", instance="a", kind="disk_full"}', values: _x10 1x10 }
      - { series: 'corvo_cluster_is_leader{job="corvo", instance="a"}', values: 0x20 }
      - { series: 'corvo_accepting_jobs{job="corvo", instance="a"}', values: 1x9 0x10 }
      - { series: 'corvo_condition{job="corvo", instance="b", kind="disk_full"}', values: 1x20 }
      - { series: 'corvo_accepting_jobs{job="corvo", instance="b"}', values: 1x20 }
    promql_expr_test:
      - eval_time: 3m
        expr: *firing
        exp_samples: []
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoDiskFillingUp", instance="a"}', value: 1 }
      - eval_time: 12m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoDiskFillingUp", instance="a"}', value: 1 }
          - { labels: '{alertname="CorvoJobsRejected"}', value: 1 }

  - name: the scheduler is stalled
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_condition{job="corvo", instance="a", kind="scheduler_stalled"}', values: _ 1x4 }
    promql_expr_test:
      - eval_time: 2m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoSchedulerStalled", instance="a"}', value: 1 }

  - name: one upload fails, and later the bucket is down for a minute
    interval: 15s
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x60 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1x60 }
      - { series: 'corvo_condition{job="corvo", instance="a", kind="backup_failing"}', values: _x4 1 stale _x14 1x4 stale }
    promql_expr_test:
      - eval_time: 1m
        expr: *firing
        exp_samples: []
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoBackupFailing"}', value: 1 }
      - eval_time: 8m
        expr: *firing
        exp_samples: []

  - name: the last backup gets old
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_backup_age_seconds{job="corvo", instance="a"}', values: 93000+60x30 }
      - { series: 'corvo_backup_age_seconds{job="corvo", instance="b"}', values: 93000+60x30 }
    promql_expr_test:
      - eval_time: 10m
        expr: *firing
        exp_samples: []
      - eval_time: 25m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoBackupOld"}', value: 1 }

  - name: jobs wait in a queue without workers, in a slow queue and in a paused queue
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_condition{job="corvo", instance="a", kind="no_worker", queue="forgotten"}', values: _ 1x20 }
      - { series: 'corvo_queue_latency_seconds{job="corvo", instance="a", queue="forgotten"}', values: 0+60x20 }
      - { series: 'corvo_queue_workers{job="corvo", instance="a", queue="forgotten"}', values: 0x20 }
      - { series: 'corvo_queue_paused{job="corvo", instance="a", queue="forgotten"}', values: 0x20 }
      - { series: 'corvo_queue_latency_seconds{job="corvo", instance="a", queue="slow"}', values: 0+60x20 }
      - { series: 'corvo_queue_workers{job="corvo", instance="a", queue="slow"}', values: 2x20 }
      - { series: 'corvo_queue_paused{job="corvo", instance="a", queue="slow"}', values: 0x20 }
      - { series: 'corvo_queue_latency_seconds{job="corvo", instance="a", queue="paused"}', values: 0+60x20 }
      - { series: 'corvo_queue_workers{job="corvo", instance="a", queue="paused"}', values: 2x20 }
      - { series: 'corvo_queue_paused{job="corvo", instance="a", queue="paused"}', values: 1x20 }
    promql_expr_test:
      - eval_time: 5m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoQueueWithoutWorkers", queue="forgotten"}', value: 1 }
      - eval_time: 20m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoQueueWithoutWorkers", queue="forgotten"}', value: 1 }
          - { labels: '{alertname="CorvoJobsWaitingTooLong", queue="slow"}', value: 1 }

  - name: workflows are parked until someone retries them
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x20 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1x20 }
      - { series: 'corvo_condition{job="corvo", instance="a", kind="parked", queue="orders"}', values: _ 1x9 stale }
    promql_expr_test:
      - eval_time: 5m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoJobsParked", queue="orders"}', value: 1 }
      - eval_time: 15m
        expr: *firing
        exp_samples: []

  - name: one circuit breaker stays tripped across a failover, and another recovers after two minutes
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x20 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1x20 }
      - { series: 'corvo_condition{job="corvo", instance="a", kind="breaker_tripped", subject="crm"}', values: 1x3 stale }
      - { series: 'corvo_condition{job="corvo", instance="b", kind="breaker_tripped", subject="crm"}', values: _x4 1x5 stale }
      - { series: 'corvo_condition{job="corvo", instance="b", kind="breaker_tripped", subject="mail"}', values: _x4 1x2 stale }
    promql_expr_test:
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoBreakerTripped", subject="crm"}', value: 1 }
      - eval_time: 15m
        expr: *firing
        exp_samples: []

  - name: jobs die in a small queue, and rarely in a busy one
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_queue_dead_total{job="corvo", instance="a", queue="small"}', values: 0 0 1x30 }
      - { series: 'corvo_queue_completed_total{job="corvo", instance="a", queue="small"}', values: 0+2x32 }
      - { series: 'corvo_queue_dead_total{job="corvo", instance="a", queue="busy"}', values: 0+1x32 }
      - { series: 'corvo_queue_completed_total{job="corvo", instance="a", queue="busy"}', values: 0+1000x32 }
    promql_expr_test:
      - eval_time: 5m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoJobsDying", queue="small"}', value: 1 }
      - eval_time: 20m
        expr: *firing
        exp_samples: []

  - name: a job crashes its worker three times, under two leaders, and another queue loses one lease
    interval: 1m
    input_series:
      - { series: 'up{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_cluster_has_leader{job="corvo", instance="a"}', values: 1x90 }
      - { series: 'corvo_queue_lease_expiries_total{job="corvo", instance="a", queue="video"}', values: 0x20 1 2x30 }
      - { series: 'corvo_queue_lease_expiries_total{job="corvo", instance="b", queue="video"}', values: 0x23 1x30 }
      - { series: 'corvo_queue_lease_expiries_total{job="corvo", instance="a", queue="mail"}', values: 0x20 1x30 }
    promql_expr_test:
      - eval_time: 23m
        expr: *firing
        exp_samples: []
      - eval_time: 25m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="CorvoWorkersCrashing", queue="video"}', value: 1 }
      - eval_time: 45m
        expr: *firing
        exp_samples: []
