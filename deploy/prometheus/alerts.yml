# What to be woken for. Names and thresholds are those that runbooks for etcd know.
groups:
  - name: etcd
    rules:
      # A member does not answer Prometheus, or another member cannot send to it.
      - alert: etcdMembersDown
        expr: |
          max without (endpoint) (
              sum without (instance, pod) (up{job=~".*etcd.*"} == bool 0)
            or
              count without (To) (
                sum without (instance, pod) (
                  rate(etcd_network_peer_sent_failures_total{job=~".*etcd.*"}[2m])
                ) > 0.01
              )
          ) > 0
        for: 20m
        labels:
          severity: warning
        annotations:
          summary: Members are down.
          description: '{{ $value }} member(s) of {{ $labels.job }} have been down for 20 minutes.'

      # Counting is not enough: a witness can stand in, and learners have no vote. A leader proves a quorum.
      - alert: etcdInsufficientMembers
        expr: |
          sum without (instance, pod) (up{job=~".*etcd.*"} == bool 1)
            < (count without (instance, pod) (up{job=~".*etcd.*"}) + 1) / 2
          unless sum without (instance, pod) (etcd_server_has_leader{job=~".*etcd.*"} == 1)
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: Too few members are up for a quorum.
          description: 'Only {{ $value }} member(s) of {{ $labels.job }} are up: nothing can be written.'

      - alert: etcdNoLeader
        expr: etcd_server_has_leader{job=~".*etcd.*"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A member knows no leader.
          description: '{{ $labels.instance }} of {{ $labels.job }} knows no leader.'

      - alert: etcdHighNumberOfLeaderChanges
        expr: |
          increase(
            (
              max without (instance, pod) (
                etcd_server_leader_changes_seen_total{job=~".*etcd.*"}
              ) or 0 * absent(etcd_server_leader_changes_seen_total{job=~".*etcd.*"})
            )[15m:1m]
          ) >= 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The leader changes often.
          description: >-
            {{ $labels.job }} has changed its leader {{ $value }} times in 15 minutes. Look for slow
            disks, a slow network, or a machine with too much other work.

      - alert: etcdHighNumberOfFailedGRPCRequests
        expr: |
          100 * sum without (grpc_type, grpc_code) (
            rate(
              grpc_server_handled_total{
                job=~".*etcd.*",
                grpc_code=~"Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"
              }[5m]
            )
          ) / sum without (grpc_type, grpc_code) (
            rate(grpc_server_handled_total{job=~".*etcd.*"}[5m])
          ) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Calls fail.
          description: >-
            {{ $value }}% of the calls of {{ $labels.grpc_method }} at {{ $labels.instance }} fail.

      - alert: etcdHighNumberOfFailedGRPCRequests
        expr: |
          100 * sum without (grpc_type, grpc_code) (
            rate(
              grpc_server_handled_total{
                job=~".*etcd.*",
                grpc_code=~"Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"
              }[5m]
            )
          ) / sum without (grpc_type, grpc_code) (
            rate(grpc_server_handled_total{job=~".*etcd.*"}[5m])
          ) > 5
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Many calls fail.
          description: >-
            {{ $value }}% of the calls of {{ $labels.grpc_method }} at {{ $labels.instance }} fail.

      # Needs --metrics=extensive.
      - alert: etcdGRPCRequestsSlow
        expr: |
          histogram_quantile(
            0.99,
            sum without (grpc_type) (
              rate(
                grpc_server_handling_seconds_bucket{
                  job=~".*etcd.*", grpc_method!="Defragment", grpc_type="unary"
                }[5m]
              )
            )
          ) > 0.15
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: Calls are slow.
          description: >-
            One in a hundred calls of {{ $labels.grpc_method }} at {{ $labels.instance }} takes
            {{ $value }} s or longer.

      - alert: etcdMemberCommunicationSlow
        expr: |
          histogram_quantile(
            0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket{job=~".*etcd.*"}[5m])
          ) > 0.15
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The way to another member is slow.
          description: >-
            {{ $labels.instance }} waits {{ $value }} s for answers of the member {{ $labels.To }}.

      - alert: etcdHighNumberOfFailedProposals
        expr: rate(etcd_server_proposals_failed_total{job=~".*etcd.*"}[15m]) > 5
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Writes fail.
          description: '{{ $value }} writes a second fail at {{ $labels.instance }}.'

      - alert: etcdHighFsyncDurations
        expr: |
          histogram_quantile(
            0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*etcd.*"}[5m])
          ) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The disk of the log is slow.
          description: >-
            At {{ $labels.instance }} one in a hundred fsyncs of the log takes {{ $value }} s or longer.

      - alert: etcdHighFsyncDurations
        expr: |
          histogram_quantile(
            0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*etcd.*"}[5m])
          ) > 1
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: The disk of the log is very slow.
          description: >-
            At {{ $labels.instance }} one in a hundred fsyncs of the log takes {{ $value }} s or longer.

      - alert: etcdStoreDamaged
        expr: >-
          kvorum_store_damaged{job=~".*etcd.*"} > 0
          or increase(kvorum_store_repairs_total{job=~".*etcd.*"}[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: A store was damaged.
          description: The store of {{ $labels.instance }} is being repaired, or was within the last hour. Check its disk.

      - alert: etcdStoreDiskHangs
        expr: kvorum_disk_backend_hung_seconds{job=~".*etcd.*"} > 10
        labels:
          severity: critical
        annotations:
          summary: The disk of the store hangs.
          description: A write to the store of {{ $labels.instance }} has not come back for {{ $value }} s.

      - alert: etcdLogDiskHangs
        expr: kvorum_disk_wal_hung_seconds{job=~".*etcd.*"} > 10
        labels:
          severity: critical
        annotations:
          summary: The disk of the log hangs.
          description: >-
            A write to the WAL of {{ $labels.instance }} has not come back for {{ $value }} s. Until it does,
            the member does not count for the quorum.

      - alert: etcdHighCommitDurations
        expr: |
          histogram_quantile(
            0.99, rate(etcd_disk_backend_commit_duration_seconds_bucket{job=~".*etcd.*"}[5m])
          ) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The disk of the store is slow.
          description: >-
            At {{ $labels.instance }} one in a hundred batches takes {{ $value }} s or longer to be
            written to the store.

      - alert: etcdDatabaseQuotaLowSpace
        expr: |
          100 * last_over_time(etcd_mvcc_db_total_size_in_use_in_bytes{job=~".*etcd.*"}[5m])
            / last_over_time(etcd_server_quota_backend_bytes{job=~".*etcd.*"}[5m]) > 95
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: The store is almost full.
          description: >-
            The store of {{ $labels.instance }} has reached {{ $value }}% of its quota; when it is full,
            writes are refused. Delete and compact, or raise --quota-backend-bytes.

      - alert: kvorumMemoryQuotaLowSpace
        expr: 100 * kvorum_index_memory_quota_ratio{job=~".*etcd.*"} > 80
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The keys outgrow the memory.
          description: >-
            The key index of {{ $labels.instance }} has reached {{ $value }}% of its quota of memory; when
            it is full, writes are refused. Delete and compact, or give the member more memory.

      # Every member reports the alarms of all.
      - alert: etcdAlarm
        expr: max by (job, server_id, alarm_type) (etcd_debugging_server_alarms{job=~".*etcd.*"}) > 0
        labels:
          severity: critical
        annotations:
          summary: The cluster refuses writes.
          description: >-
            Member {{ $labels.server_id }} of {{ $labels.job }} has raised the alarm {{ $labels.alarm_type }}. The
            manual says what to do: docs/operations.md, "Alarms".

      # A quota of -1 means that there is none.
      - alert: etcdExcessiveDatabaseGrowth
        expr: |
          predict_linear(etcd_mvcc_db_total_size_in_use_in_bytes{job=~".*etcd.*"}[4h], 4 * 60 * 60)
            > (etcd_server_quota_backend_bytes{job=~".*etcd.*"} > 0)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The store grows fast.
          description: >-
            As the store of {{ $labels.instance }} has grown in the last four hours, it is full in four
            more.

      - alert: etcdDatabaseHighFragmentationRatio
        expr: |
          last_over_time(etcd_mvcc_db_total_size_in_use_in_bytes{job=~".*etcd.*"}[5m])
            / last_over_time(etcd_mvcc_db_total_size_in_bytes{job=~".*etcd.*"}[5m]) < 0.5
            and etcd_mvcc_db_total_size_in_use_in_bytes{job=~".*etcd.*"} > 104857600
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Much of the store is free space.
          description: >-
            Only {{ $value | humanizePercentage }} of the store of {{ $labels.instance }} is in use.
            The member gives the rest back by itself; `etcdctl defrag` starts that now, on one member.

      - alert: kvorumBackupDamaged
        expr: sum by (job) (increase(kvorum_backup_damage_found_total[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: Files of the backup were missing or damaged.
          description: >-
            The members of {{ $labels.job }} replace them with a full backup, but earlier moments may
            be lost. `etcdutl backup verify` shows which.

      - alert: kvorumBackupNotRestorable
        expr: time() - max by (job) (kvorum_backup_restorable_timestamp_seconds) > 900
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: No recent moment is known to be restorable.
          description: >-
            No member of {{ $labels.job }} has found a complete backup of the last 15 minutes. Their
            logs and `/readyz?verbose` say why.

      - alert: kvorumBackupBehind
        expr: max by (job) (kvorum_backup_behind_seconds) > 60
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The newest writes are not in the backup.
          description: >-
            The backup of {{ $labels.job }} is {{ $value }} seconds behind. The members' logs and
            `/readyz?verbose` say why.

      - alert: kvorumMemberAlone
        expr: kvorum_witness_state{state="alone"} == 1
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: One of two members runs alone.
          description: >-
            The writes of {{ $labels.instance }} are on one disk. If it is lost too, the other
            member cannot take over. Bring the other member back.

      - alert: kvorumMemberBehind
        expr: kvorum_witness_state{state="behind"} == 1
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: One of two members lacks writes, and cannot lead.
          description: >-
            {{ $labels.instance }} needs the other member, which has run alone. Its log and
            `/readyz?verbose` say what to do if that one is lost.

      - alert: kvorumWitnessUnusable
        expr: kvorum_witness_state{state="unusable"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A member cannot use its witness.
          description: >-
            {{ $labels.instance }} cannot go on if the other member is lost. Its log and
            `/readyz?verbose` say why.

      - alert: kvorumWitnessUnused
        expr: |
          kvorum_witness_state{state="unused"} == 1
            and on (job, instance) count by (job, instance) (etcd_network_known_peers) == 2
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: A cluster of two does not use its witness.
          description: >-
            {{ $labels.instance }} has --witness-url, but cannot go on if the other member is lost.
            `/readyz?verbose` says why.

      # The findings that no rule above covers, also those of later versions. Each brings its severity.
      - alert: kvorumFinding
        expr: |
          kvorum_finding{
            name!~"no_leader|no_quorum|store_(full|damaged|repaired)|data_corrupt|disk_hangs",
            name!~"memory_quota_low|backup_(behind|damaged)|witness_(alone|behind|unusable|unused)",
            name!~"members_down|waiting_for_members"
          } == 1
        for: 5m
        annotations:
          summary: A member has found something wrong.
          description: >-
            {{ $labels.instance }} of {{ $labels.job }} reports {{ $labels.name }}.
            `kvorum status --cluster` says what to do.
