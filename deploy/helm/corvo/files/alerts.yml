# Prometheus alerting rules for Corvo. docs/operations/monitoring.md explains how to install them, and each rule's runbook_url says what to
# do when it fires. deploy/prometheus/alerts.yml is a link to this file, because Helm reads only files in its chart.
#
# Scrape every node, and give each cluster its own job, with a name that starts with "corvo". The `namespace` label is
# the Kubernetes namespace, and is optional. All time thresholds are in seconds.
#
# The server decides what is wrong, and exports that as `corvo_condition`. Only the rules that compare several nodes,
# count events or have a threshold that depends on your application use other metrics.
groups:
  - name: corvo-cluster
    rules:
      - alert: CorvoNoLeader
        expr: |
          count by (namespace, job) (up{job=~"corvo.*"})
          unless on (namespace, job) corvo_cluster_has_leader{job=~"corvo.*"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No node of {{ $labels.job }} reports a leader."
          description: "Jobs cannot be enqueued or fetched. Start the nodes that are down."
          runbook_url: docs/operations/troubleshooting.md#no-leader

      # An isolated node reports all others as unreachable, so a node only counts as down if no other node can reach it.
      - alert: CorvoNodeDown
        expr: max by (namespace, job, node) (corvo_peer_reachable{job=~"corvo.*"}) == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The other nodes cannot reach {{ $labels.node }}."
          description: "Restart or reconnect the node before another one fails, because the cluster stops without a majority."
          runbook_url: docs/operations/troubleshooting.md#a-node-is-down

      - alert: CorvoScrapeFailing
        expr: up{job=~"corvo.*"} == 0 or absent(up{job=~"corvo.*"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Prometheus cannot scrape {{ or $labels.instance "any Corvo node" }}.'
          description: "The node is down or still starting, or the address or the credential is wrong."
          runbook_url: docs/operations/troubleshooting.md#prometheus-cannot-scrape-a-node

      - alert: CorvoNodeDamaged
        expr: max by (namespace, job, subject) (corvo_condition{job=~"corvo.*", kind="node_damaged"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The data on {{ $labels.subject }} is damaged."
          description: "The node needs a copy from the leader. Keep all other nodes running, and do not delete its data."
          runbook_url: docs/operations/troubleshooting.md#a-node-is-damaged

      - alert: CorvoTwoClusters
        expr: max by (namespace, job) (corvo_condition{job=~"corvo.*", kind="other_cluster"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "The nodes of {{ $labels.job }} belong to different clusters."
          description: "Jobs may be going to the wrong cluster. Run corvo doctor, and stop the nodes that do not belong."
          runbook_url: docs/operations/troubleshooting.md#a-node-belongs-to-another-cluster

      - alert: CorvoRecordsDamaged
        expr: max without (kind) (corvo_condition{job=~"corvo.*", kind=~"records_damaged|records_lost"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has damaged records of jobs that it cannot repair."
          description: "Run corvo doctor, which says why and names the jobs that are lost. Deleted jobs in the same file are not erased meanwhile."
          runbook_url: docs/operations/troubleshooting.md#records-in-the-archive-are-damaged

      - alert: CorvoNodeRepaired
        expr: |
          increase(corvo_cluster_repairs_total{job=~"corvo.*"}[1h]) > 0
          or increase(corvo_archive_repaired_records_total{job=~"corvo.*"}[1h]) > 0
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.instance }} has repaired damaged data."
          description: "Check the disk and the memory of its machine."
          runbook_url: docs/operations/troubleshooting.md#a-node-is-damaged

      - alert: CorvoNodeDiverged
        expr: max without (kind, subject) (corvo_condition{job=~"corvo.*", kind="node_diverged"})
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has stopped, because it has committed log entries that the leader is missing."
          description: "This node may have the only copy of acknowledged jobs. Do not delete its data."
          runbook_url: docs/operations/troubleshooting.md#a-node-has-diverged

      - alert: CorvoDiskFullSoon
        expr: max without (kind) (corvo_condition{job=~"corvo.*", kind="disk_full_soon"})
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The data disk of {{ $labels.instance }} will be full within three days at the current rate."
          description: "Run corvo doctor to see what is growing. Then enlarge the disk, shorten the retention, or work off the backlog."
          runbook_url: docs/operations/troubleshooting.md#the-disk-is-filling-up

      - alert: CorvoDiskFillingUp
        expr: max without (kind) (corvo_condition{job=~"corvo.*", kind="disk_low"})
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The data disk of {{ $labels.instance }} is nearly full."
          description: "When the disk is full, new jobs are rejected. Run corvo status to see whether a backlog or finished jobs use the space."
          runbook_url: docs/operations/troubleshooting.md#the-disk-is-filling-up

      # At the memory limit, every finished job makes room for another one, so the gauge keeps changing.
      # `corvo_condition` does not say whether the full node leads a shard.
      - alert: CorvoJobsRejected
        expr: min by (namespace, job) (min_over_time(corvo_accepting_jobs{job=~"corvo.*"}[1m])) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} is rejecting new jobs."
          description: "The disk is full, or jobs have reached the memory limit. Workers can still finish jobs."
          runbook_url: docs/operations/troubleshooting.md#jobs-are-rejected

      - alert: CorvoSchedulerStalled
        expr: max without (kind) (corvo_condition{job=~"corvo.*", kind="scheduler_stalled"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The scheduler on {{ $labels.instance }} is late."
          description: "Scheduled jobs and retries are not starting on time. Check whether the disk is responding."
          runbook_url: docs/operations/troubleshooting.md#the-server-is-slow

      - alert: CorvoBackupOld
        expr: min by (namespace, job) (corvo_backup_age_seconds{job=~"corvo.*"}) > 26 * 3600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has had no backup for {{ $value | humanizeDuration }}."
          description: "Check the cron job or timer that runs corvo backup create."
          runbook_url: docs/operations/troubleshooting.md#the-backup-is-failing

      - alert: CorvoBackupFailing
        expr: max by (namespace, job) (corvo_condition{job=~"corvo.*", kind="backup_failing"})
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "The continuous backup of {{ $labels.job }} is failing or behind."
          description: "Run corvo doctor to see why. New changes may exist only on the nodes' disks."
          runbook_url: docs/operations/troubleshooting.md#the-backup-is-failing

      - alert: CorvoSettingsDiffer
        expr: max by (namespace, job, subject) (corvo_condition{job=~"corvo.*", kind="settings_differ"})
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The nodes of {{ $labels.job }} lack --{{ $labels.subject }} or have different values for it."
          description: "Run corvo doctor to see each node's value, and give all nodes the same one."
          runbook_url: docs/operations/troubleshooting.md#settings-differ-between-nodes

      - alert: CorvoCertificateExpiring
        expr: max without (kind) (corvo_condition{job=~"corvo.*", kind=~"certificate_expiring|certificate_expired"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A TLS certificate of {{ $labels.instance }} expires within 14 days."
          description: "Clients cannot connect after that. Renew the certificate, and the node loads it without a restart."
          runbook_url: docs/operations/troubleshooting.md#a-certificate-is-expiring

      - alert: CorvoDiskSlow
        expr: max without (kind) (corvo_condition{job=~"corvo.*", kind="disk_slow"})
        for: 6m
        labels: { severity: warning }
        annotations:
          summary: "A disk sync on {{ $labels.instance }} usually takes more than 100 ms."
          description: "Writes wait for these syncs. Check the kernel log, the volume's I/O limits and the node's CPU load."
          runbook_url: docs/operations/troubleshooting.md#the-server-is-slow

  # Only the leader of a queue's shard reports these gauges and increments these counters, so nothing is counted twice.
  - name: corvo-queues
    rules:
      - alert: CorvoQueueWithoutWorkers
        expr: max by (namespace, job, queue) (corvo_condition{job=~"corvo.*", kind="no_worker"})
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Queue {{ $labels.queue }} has jobs, but no workers."
          description: "Start a worker for this queue."
          runbook_url: docs/operations/troubleshooting-jobs.md#a-queue-has-no-workers

      - alert: CorvoJobsWaitingTooLong
        expr: |
          max by (namespace, job, queue) (
            corvo_queue_latency_seconds{job=~"corvo.*"} > 10 * 60
            unless corvo_queue_workers{job=~"corvo.*"} == 0
            unless corvo_queue_paused{job=~"corvo.*"} == 1
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A job in queue {{ $labels.queue }} has been waiting for {{ $value | humanizeDuration }}."
          description: "The workers are not keeping up, or a concurrency limit or rate limit is holding the queue back."
          runbook_url: docs/operations/troubleshooting-jobs.md#jobs-are-waiting-too-long

      - alert: CorvoJobsDying
        expr: |
          sum by (namespace, job, queue) (increase(corvo_queue_dead_total{job=~"corvo.*"}[15m]))
          > 0.01 * sum by (namespace, job, queue) (increase(corvo_queue_completed_total{job=~"corvo.*"}[15m]))
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Jobs in queue {{ $labels.queue }} are failing permanently."
          description: 'About {{ $value | printf "%.0f" }} jobs died in the last 15 minutes. Run corvo error list to see why.'
          runbook_url: docs/operations/troubleshooting-jobs.md#jobs-are-dying

      - alert: CorvoJobsParked
        expr: max by (namespace, job, queue) (corvo_condition{job=~"corvo.*", kind="parked"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Queue {{ $labels.queue }} has parked workflows."
          description: "They are waiting for a person to retry or cancel them. Run corvo error list --parked to see why."
          runbook_url: docs/operations/troubleshooting-jobs.md#workflows-are-parked

      # A short outage ends by itself and loses no jobs, so it need not wake anybody.
      - alert: CorvoBreakerTripped
        expr: max by (namespace, job, subject) (corvo_condition{job=~"corvo.*", kind="breaker_tripped"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The circuit breaker of limit {{ $labels.subject }} has tripped."
          description: "Its jobs keep failing, and are waiting for the outage to end. Run corvo limit keys to see the keys and their errors."
          runbook_url: docs/operations/troubleshooting-jobs.md#a-circuit-breaker-has-tripped

      # A job that crashes its worker does so on each of its three attempts.
      - alert: CorvoWorkersCrashing
        expr: sum by (namespace, job, queue) (increase(corvo_queue_lease_expiries_total{job=~"corvo.*"}[15m])) > 2.5
        labels: { severity: warning }
        annotations:
          summary: "Workers of queue {{ $labels.queue }} have stopped responding while running jobs."
          description: 'About {{ $value | printf "%.0f" }} leases expired in the last 15 minutes. A job may be crashing the workers.'
          runbook_url: docs/operations/troubleshooting-jobs.md#workers-are-crashing
