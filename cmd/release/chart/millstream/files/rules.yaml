# Alerts for Millstream: list this file under rule_files. Prometheus must scrape /metrics of each node, in one job per cluster.
# The first alert needs "millstream" in the name of that job.
groups:
  - name: millstream
    rules:
      - alert: MillstreamMemberDown
        expr: up{job=~".*millstream.*"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped."
          description: "Restart it; millstream cluster health shows what depends on it."
      - alert: MillstreamMemberGone
        expr: >-
          group by (job, cluster, node) (last_over_time(millstream_member_info[1h]))
          unless on (job, cluster, node) millstream_member_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} was up within the last hour, and is now missing."
          description: "Restart it; if it is lost permanently, millstream cluster replace moves its replicas."
      # For setups that scrape /metrics/cluster of one node instead.
      - alert: MillstreamMemberSilent
        expr: millstream_cluster_member_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.member }} does not report its metrics."
          description: "millstream cluster health shows whether it is up."
      - alert: MillstreamMemberNotReady
        expr: millstream_member_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready."
          description: "Its route /readyz shows what it is waiting for."
      - alert: MillstreamClientsNotServed
        expr: millstream_member_probe_failing == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not serve its clients: the probe {{ $labels.probe }} fails."
          description: "Its route /readyz and millstream cluster health give the cause and a remedy."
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
          summary: "{{ $value }} partitions have a replica that is out of sync."
          description: "millstream cluster health names them and their nodes."
      - alert: MillstreamMovesStuck
        expr: max by (job) (millstream_cluster_stuck_moves) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} replica moves make no progress, or cannot start."
          description: "millstream cluster balance status says what blocks each."
      - alert: MillstreamBackupTooOld
        expr: >-
          time() - max by (job) (millstream_backup_last_success_timestamp_seconds)
          > 2 * max by (job) (millstream_backup_interval_seconds > 0)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The cluster has no complete backup from the last two intervals of its schedule."
          description: "millstream cluster health says why."
      - alert: MillstreamClusterUnhealthy
        expr: max by (job) (millstream_cluster_health) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The cluster has been unhealthy for half an hour."
          description: "millstream cluster health says why, and what to do."
      - alert: MillstreamDiskHangs
        expr: millstream_store_stalled_seconds > 10
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} has not finished a write for {{ $value | humanizeDuration }}."
          description: "Check the disk. In a cluster, other nodes take over as leaders meanwhile."
      - alert: MillstreamStoreFenced
        expr: millstream_store_fenced == 1
        labels: {severity: critical}
        annotations:
          summary: "A disk error has stopped all writes on {{ $labels.instance }}."
          description: "Check the disk, then restart the node."
      - alert: MillstreamLogDamaged
        expr: millstream_store_damaged_ranges > 0
        labels: {severity: critical}
        annotations:
          summary: "The log of {{ $labels.instance }} is damaged."
          description: "Its route /damage and millstream doctor name the affected topics and offsets."
      - alert: MillstreamDiskNearlyFull
        expr: millstream_store_free_bytes < 256 * 1024 * 1024
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} will reject writes after {{ $value | humanize1024 }}B more."
          description: "Delete a topic, shorten its retention, or grow the volume."
      - alert: MillstreamDiskFilling
        expr: predict_linear(millstream_store_free_bytes[1h], 6 * 3600) < 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "At this rate the disk of {{ $labels.instance }} will be full within six hours."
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
          summary: "Not all replicas on {{ $labels.instance }} are serving."
          description: "millstream cluster health names them."
      - alert: MillstreamActorsRestart
        expr: increase(millstream_actors_restarts_total[10m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "Actors of the kind {{ $labels.kind }} keep crashing on {{ $labels.instance }}."
          description: "The node's log says why."
      - alert: MillstreamErasureWaits
        expr: millstream_store_unerased_records > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Erased records are still in the files of {{ $labels.instance }}."
          description: "The node's log says what keeps it from rewriting them."
      - alert: MillstreamTransactionOpenForLong
        expr: millstream_txn_oldest_open_seconds > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A transaction of {{ $labels.instance }} blocks read-committed consumers."
          description: "millstream txn ls names it."
      - alert: MillstreamOpenTransactionsNearLimit
        expr: millstream_txn_partition_max_open_transactions > 8000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A partition on {{ $labels.instance }} is near its limit of 10,000 open transactions."
          description: "millstream txn ls names their producers."
      - alert: MillstreamAbortedTransactionsNearLimit
        expr: millstream_txn_partition_max_aborted_transactions > 800000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A partition on {{ $labels.instance }} is near its limit of 1,048,576 aborted transactions."
          description: "Shorten the retention of its topic, or trim it."
      - alert: MillstreamConnectorFailed
        expr: millstream_connect_task_state{state="FAILED"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Task {{ $labels.task }} of the connector {{ $labels.connector }} has failed."
          description: "millstream connect describe says why. It waits for a restart or new settings."
      - alert: MillstreamConnectorFailing
        expr: millstream_connect_failing_seconds > 300
        labels: {severity: warning}
        annotations:
          summary: "Task {{ $labels.task }} of the connector {{ $labels.connector }} keeps failing."
          description: "millstream connect describe says why."
      - alert: MillstreamConnectorDegraded
        expr: sum by (job, connector, reason) (millstream_connect_degraded_records) > 0
        labels: {severity: warning}
        annotations:
          summary: "The connector {{ $labels.connector }} has recently dropped {{ $value }} records: {{ $labels.reason }}."
          description: "millstream connect describe says why. The alert ends after an hour without drops."
      - alert: MillstreamConnectorWarns
        expr: sum by (job, connector) (millstream_connect_warnings) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The connector {{ $labels.connector }} is running with a warning: a copy may differ from its source."
          description: "millstream connect describe names the table or the file, and what to do."
      - alert: MillstreamConnectorRetainsLog
        expr: millstream_connect_retained_wal_bytes > 10e9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "PostgreSQL retains {{ $value | humanize }}B of WAL for the connector {{ $labels.connector }}."
          description: "Check for a long transaction there, and the connector's lag, before the server's disk is full."
      # An old commit alone may only mean that the topic is idle. A sink's group advances with its commits.
      - alert: MillstreamIcebergTablesStale
        expr: >-
          max by (job, connector) (label_replace(millstream_group_lag_seconds, "connector", "$1", "group", "connect-(.+)")) > 3600
          and max by (job, connector) (millstream_iceberg_table_rows)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Records have waited {{ $value | humanizeDuration }} for the Iceberg tables of the connector {{ $labels.connector }}."
          description: "millstream iceberg ls shows their last commits; the connector's status says what it waits for."
      - alert: MillstreamMirrorStopped
        expr: max by (job, mirror) (millstream_mirror_stopped_topics) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The mirror {{ $labels.mirror }} has stopped copying a topic."
          description: "millstream mirror status says why, and what to do."
      # A first copy lags by the age of the oldest record, so only a lag that does not shrink counts.
      - alert: MillstreamMirrorLags
        expr: >-
          max by (job, mirror) (millstream_mirror_lag_seconds) > 300
          unless sum by (job, mirror) (millstream_mirror_lag_records) < sum by (job, mirror) (millstream_mirror_lag_records offset 10m)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The mirror {{ $labels.mirror }} is {{ $value | humanizeDuration }} behind its source, and does not catch up."
          description: "millstream mirror status shows the topics, and what they wait for."
      - alert: MillstreamMirrorWaits
        expr: max by (job, mirror) (millstream_mirror_waiting_topics) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The mirror {{ $labels.mirror }} waits for its source, or for this cluster."
          description: "millstream mirror status says why."
      - alert: MillstreamMirrorMissedRecords
        expr: sum by (job, mirror) (millstream_mirror_missed_records) > 0
        labels: {severity: critical}
        annotations:
          summary: "The source of the mirror {{ $labels.mirror }} has deleted {{ $value }} records before they were copied."
          description: "millstream mirror status names the topics. The alert ends when they are promoted, or deleted and copied anew."
      - alert: MillstreamMirrorSourceStillWritten
        expr: sum by (job, mirror) (millstream_mirror_beyond_cut_records) > 0
        labels: {severity: critical}
        annotations:
          summary: "The source of the mirror {{ $labels.mirror }} has {{ $value }} records beyond the cut, which are not here."
          description: "millstream mirror status names the topics. Stop the producers that still write there."
      - alert: MillstreamMirrorPaused
        expr: max by (job, mirror) (millstream_mirror_paused) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The mirror {{ $labels.mirror }} is paused or removed, and its topics fall behind."
          description: "Resume it or add it again, before the source's retention deletes records; or promote its topics."
      - alert: MillstreamApplicationDegraded
        expr: sum by (job, app, reason) (millstream_app_degraded_records) > 0
        labels: {severity: warning}
        annotations:
          summary: "The application or query {{ $labels.app }} has recently dropped {{ $value }} records: {{ $labels.reason }}."
          description: "millstream app describe says where. The alert ends after an hour without drops."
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
      # A lag up to a topic's segment.ms is normal.
      - alert: MillstreamUploadsLag
        expr: millstream_tiering_upload_overdue_seconds > 900 or millstream_tiering_waiting_partitions > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Uploads to the object store fail or lag on {{ $labels.instance }}, so its disk fills."
          description: "millstream cluster health has the store's error; millstream txn ls shows transactions that hold uploads back."
      - alert: MillstreamRemoteReadsFail
        expr: increase(millstream_tiering_read_errors_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot read remote segments."
          description: "millstream cluster health names the object and the cause."
      - alert: MillstreamCertificateExpires
        expr: millstream_security_certificate_expiry_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate {{ $labels.file }} of {{ $labels.instance }} expires within two weeks."
          description: "Replace the file; the node reloads it."
      - alert: MillstreamAuditIncomplete
        expr: increase(millstream_security_unaudited_events_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has dropped audit events."
          description: "Check for floods of authentications or denied requests, and that the topic __audit accepts writes."
