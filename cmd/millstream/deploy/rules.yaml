# Alerts for Millstream: name this file under rule_files. Prometheus has to read /metrics of each member, in one job for each cluster.
# The first alert needs "millstream" in the name of that job.
groups:
  - name: millstream
    rules:
      - alert: MillstreamMemberDown
        expr: up{job=~".*millstream.*"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus."
          description: "Start it again; millstream cluster health says what depends on it."
      - alert: MillstreamMemberGone
        expr: >-
          group by (job, cluster, node) (last_over_time(millstream_member_info[1h]))
          unless on (job, cluster, node) millstream_member_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.node }} was there within the last hour, and is not now."
          description: "Start it again; if it is gone for good, millstream cluster replace hands over what it kept."
      # For those who read /metrics/cluster of one member instead.
      - alert: MillstreamMemberSilent
        expr: millstream_cluster_member_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Member {{ $labels.member }} does not tell its metrics."
          description: "millstream cluster health says whether it is there."
      - alert: MillstreamMemberNotReady
        expr: millstream_member_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready."
          description: "Its route /readyz says what it waits for."
      - alert: MillstreamPartitionsOffline
        expr: max by (job) (millstream_cluster_offline_partitions) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader."
          description: "millstream cluster health names them."
      - alert: MillstreamPartitionsUnderReplicated
        expr: max by (job) (millstream_cluster_under_replicated_partitions) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions have a replica that does not keep up."
          description: "millstream cluster health names them and their nodes."
      - alert: MillstreamMovesStuck
        expr: max by (job) (millstream_cluster_stuck_moves) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} moves of replicas make no progress, or cannot begin."
          description: "millstream cluster balance status says what blocks each."
      - alert: MillstreamClusterUnhealthy
        expr: max by (job) (millstream_cluster_health) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The cluster has not been well for half an hour."
          description: "millstream cluster health says why, and what to do."
      - alert: MillstreamDiskHangs
        expr: millstream_store_stalled_seconds > 10
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} has not finished a write for {{ $value | humanizeDuration }}."
          description: "Look at the disk. Other nodes lead meanwhile, where there are any."
      - alert: MillstreamStoreFenced
        expr: millstream_store_fenced == 1
        labels: {severity: critical}
        annotations:
          summary: "An error of the disk has stopped all writes of {{ $labels.instance }}."
          description: "Look at the disk, then start the member again."
      - alert: MillstreamLogDamaged
        expr: millstream_store_damaged_ranges > 0
        labels: {severity: critical}
        annotations:
          summary: "The log of {{ $labels.instance }} is damaged."
          description: "Its route /damage and millstream doctor name topics and offsets."
      - alert: MillstreamDiskNearlyFull
        expr: millstream_store_free_bytes < 256 * 1024 * 1024
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses writes after {{ $value | humanize1024 }}B more."
          description: "Delete a topic, shorten its retention, or grow the volume."
      - alert: MillstreamDiskFilling
        expr: predict_linear(millstream_store_free_bytes[1h], 6 * 3600) < 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "At this pace the disk of {{ $labels.instance }} is full within six hours."
          description: "Shorten the retention of a topic, or grow the volume."
      - alert: MillstreamDiskSlow
        expr: increase(millstream_engine_slow_groups_total[10m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} keeps taking a second or more for a write."
          description: "See what else uses that disk."
      - alert: MillstreamPartitionsNotServed
        expr: millstream_member_serving_partitions < millstream_member_partitions
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Not all replicas on {{ $labels.instance }} are at work."
          description: "millstream cluster health names them."
      - alert: MillstreamActorsRestart
        expr: increase(millstream_actors_restarts_total[10m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "Actors of the kind {{ $labels.kind }} keep crashing on {{ $labels.instance }}."
          description: "The log of the member says why."
      - alert: MillstreamErasureWaits
        expr: millstream_store_unerased_records > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Erased records are still in the files of {{ $labels.instance }}."
          description: "The log of the member says what keeps it from rewriting them."
      - alert: MillstreamTransactionOpenForLong
        expr: millstream_txn_oldest_open_seconds > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A transaction of {{ $labels.instance }} holds up readers of committed records."
          description: "millstream txn ls names it."
      - alert: MillstreamOpenTransactionsNearLimit
        expr: millstream_txn_partition_max_open_transactions > 8000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A partition on {{ $labels.instance }} is near its 10,000 open transactions."
          description: "millstream txn ls names their producers."
      - alert: MillstreamAbortedTransactionsNearLimit
        expr: millstream_txn_partition_max_aborted_transactions > 800000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A partition on {{ $labels.instance }} is near its 1,048,576 aborted transactions."
          description: "Shorten the retention of its topic, or trim it."
      - alert: MillstreamConnectorFailed
        expr: millstream_connect_task_state{state="FAILED"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Task {{ $labels.task }} of the connector {{ $labels.connector }} has failed."
          description: "millstream connect describe says why. It waits for a restart or other settings."
      - alert: MillstreamConnectorFailing
        expr: millstream_connect_failing_seconds > 300
        labels: {severity: warning}
        annotations:
          summary: "Errors keep task {{ $labels.task }} of the connector {{ $labels.connector }} from its work."
          description: "millstream connect describe says why."
      - alert: MillstreamConnectorDegraded
        expr: sum by (job, connector, reason) (millstream_connect_degraded_records) > 0
        labels: {severity: warning}
        annotations:
          summary: "The connector {{ $labels.connector }} has lately dropped {{ $value }} records: {{ $labels.reason }}."
          description: "millstream connect describe says why. The alert ends after an hour without any."
      - alert: MillstreamConnectorWarns
        expr: sum by (job, connector) (millstream_connect_warnings) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The connector {{ $labels.connector }} goes on without something: a copy may differ from its source."
          description: "millstream connect describe names the table or the file, and what to do."
      - alert: MillstreamConnectorRetainsLog
        expr: millstream_connect_retained_wal_bytes > 10e9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "PostgreSQL keeps {{ $value | humanize }}B of log for the connector {{ $labels.connector }}."
          description: "Look for a long transaction there, and at the connector's lag, before the server's disk is full."
      - alert: MillstreamApplicationDegraded
        expr: sum by (job, app, reason) (millstream_app_degraded_records) > 0
        labels: {severity: warning}
        annotations:
          summary: "The application or query {{ $labels.app }} has lately dropped {{ $value }} records: {{ $labels.reason }}."
          description: "millstream app describe says where. The alert ends after an hour without any."
      - alert: MillstreamApplicationLags
        expr: max by (job, app) (millstream_app_lag_seconds) > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Records have waited {{ $value | humanizeDuration }} for the application or query {{ $labels.app }}."
          description: "millstream app describe shows its tasks, and what they wait for."
      # A group that has had no consumer for a day counts as abandoned.
      - alert: MillstreamGroupLags
        expr: >-
          max by (job, group) (millstream_group_lag_seconds) > 600
          and max by (job, group) (max_over_time(millstream_group_members[1d])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Records have waited {{ $value | humanizeDuration }} for the group {{ $labels.group }}."
          description: "millstream group lag shows the partitions and their consumers."
      - alert: MillstreamCertificateExpires
        expr: millstream_security_certificate_expiry_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate {{ $labels.file }} of {{ $labels.instance }} expires within two weeks."
          description: "Replace the file; the member follows it."
      - alert: MillstreamAuditIncomplete
        expr: increase(millstream_security_unaudited_events_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has dropped events of the audit."
          description: "Look for floods of logins or refusals, and whether the topic __audit takes writes."
