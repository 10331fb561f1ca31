# promtool test rules alerts.test.yml
rule_files:
  - alerts.yml
evaluation_interval: 1m

tests:
  - name: two of three members down
    interval: 1m
    input_series:
      - series: up{job="etcd", instance="a"}
        values: 1x30
      - series: up{job="etcd", instance="b"}
        values: 0x30
      - series: up{job="etcd", instance="c"}
        values: 0x30
    alert_rule_test:
      - eval_time: 5m
        alertname: etcdInsufficientMembers
        exp_alerts:
          - exp_labels: {job: etcd, severity: critical}
            exp_annotations:
              summary: Too few members are up for a quorum.
              description: 'Only 1 member(s) of etcd are up: nothing can be written.'
      - eval_time: 5m
        alertname: etcdMembersDown
        exp_alerts: []
      - eval_time: 25m
        alertname: etcdMembersDown
        exp_alerts:
          - exp_labels: {job: etcd, severity: warning}
            exp_annotations:
              summary: Members are down.
              description: 2 member(s) of etcd have been down for 20 minutes.

  - name: one of three members down leaves a quorum
    interval: 1m
    input_series:
      - series: up{job="etcd", instance="a"}
        values: 1x10
      - series: up{job="etcd", instance="b"}
        values: 1x10
      - series: up{job="etcd", instance="c"}
        values: 0x10
    alert_rule_test:
      - eval_time: 10m
        alertname: etcdInsufficientMembers
        exp_alerts: []

  - name: no leader
    interval: 1m
    input_series:
      - series: etcd_server_has_leader{job="etcd", instance="a"}
        values: 1x5 0x5
    alert_rule_test:
      - eval_time: 5m
        alertname: etcdNoLeader
        exp_alerts: []
      - eval_time: 8m
        alertname: etcdNoLeader
        exp_alerts:
          - exp_labels: {job: etcd, instance: a, severity: critical}
            exp_annotations:
              summary: A member knows no leader.
              description: a of etcd knows no leader.

  - name: a store that is almost full
    interval: 1m
    input_series:
      - series: etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd", instance="a"}
        values: 2060000000x30
      - series: etcd_server_quota_backend_bytes{job="etcd", instance="a"}
        values: 2147483648x30
    alert_rule_test:
      - eval_time: 20m
        alertname: etcdDatabaseQuotaLowSpace
        exp_alerts:
          - exp_labels: {job: etcd, instance: a, severity: critical}
            exp_annotations:
              summary: The store is almost full.
              description: >-
                The store of a has reached 95.92622518539429% of its quota; when it is full, writes are
                refused. Delete and compact, or raise --quota-backend-bytes.

  - name: keys that outgrow the memory
    interval: 1m
    input_series:
      - series: kvorum_index_memory_quota_ratio{job="etcd", instance="a"}
        values: 0.875x30
      - series: kvorum_index_memory_quota_ratio{job="etcd", instance="b"}
        values: 0.5x30
    alert_rule_test:
      - eval_time: 20m
        alertname: kvorumMemoryQuotaLowSpace
        exp_alerts:
          - exp_labels: {job: etcd, instance: a, severity: warning}
            exp_annotations:
              summary: The keys outgrow the memory.
              description: >-
                The key index of a has reached 87.5% of its quota of memory; when it is full, writes
                are refused. Delete and compact, or give the member more memory.

  - name: a store without a quota can neither be almost full nor grow too fast
    interval: 1m
    input_series:
      - series: etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd", instance="a"}
        values: 1000000000+1000000x300
      - series: etcd_server_quota_backend_bytes{job="etcd", instance="a"}
        values: -1x300
    alert_rule_test:
      - eval_time: 5h
        alertname: etcdDatabaseQuotaLowSpace
        exp_alerts: []
      - eval_time: 5h
        alertname: etcdExcessiveDatabaseGrowth
        exp_alerts: []

  - name: an alarm, which two members report
    interval: 1m
    input_series:
      - series: etcd_debugging_server_alarms{job="etcd", instance="a", server_id="8e9e05c52164694d", alarm_type="CORRUPT"}
        values: _ 1 _
      - series: etcd_debugging_server_alarms{job="etcd", instance="b", server_id="8e9e05c52164694d", alarm_type="CORRUPT"}
        values: _ 1 _
    alert_rule_test:
      - eval_time: 0m
        alertname: etcdAlarm
        exp_alerts: []
      - eval_time: 1m
        alertname: etcdAlarm
        exp_alerts:
          - exp_labels: {job: etcd, server_id: 8e9e05c52164694d, alarm_type: CORRUPT, severity: critical}
            exp_annotations:
              summary: The cluster refuses writes.
              description: >-
                Member 8e9e05c52164694d of etcd has raised the alarm CORRUPT. The manual says what to do:
                docs/operations.md, "Alarms".

  - name: a store that is repaired, and one that hangs
    interval: 1m
    input_series:
      - series: kvorum_store_repairs_total{job="etcd", instance="a"}
        values: 0 0 1 1
      - series: kvorum_disk_backend_hung_seconds{job="etcd", instance="b"}
        values: 0 6 17 0
    alert_rule_test:
      - eval_time: 1m
        alertname: etcdStoreDamaged
        exp_alerts: []
      - eval_time: 2m
        alertname: etcdStoreDamaged
        exp_alerts:
          - exp_labels: {job: etcd, instance: a, severity: warning}
            exp_annotations:
              summary: A store was damaged.
              description: The store of a is being repaired, or was within the last hour. Check its disk.
      - eval_time: 2m
        alertname: etcdStoreDiskHangs
        exp_alerts:
          - exp_labels: {job: etcd, instance: b, severity: critical}
            exp_annotations:
              summary: The disk of the store hangs.
              description: A write to the store of b has not come back for 17 s.

  - name: a disk that hangs
    interval: 1m
    input_series:
      - series: kvorum_disk_wal_hung_seconds{job="etcd", instance="a"}
        values: 0 2 17 0
    alert_rule_test:
      - eval_time: 1m
        alertname: etcdLogDiskHangs
        exp_alerts: []
      - eval_time: 2m
        alertname: etcdLogDiskHangs
        exp_alerts:
          - exp_labels: {job: etcd, instance: a, severity: critical}
            exp_annotations:
              summary: The disk of the log hangs.
              description: >-
                A write to the WAL of a has not come back for 17 s. Until it does, the member does
                not count for the quorum.
      - eval_time: 3m
        alertname: etcdLogDiskHangs
        exp_alerts: []

  - name: a slow disk
    interval: 1m
    input_series:
      - series: etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", instance="a", le="0.512"}
        values: 0+10x30
      - series: etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", instance="a", le="1.024"}
        values: 0+100x30
      - series: etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", instance="a", le="+Inf"}
        values: 0+100x30
    alert_rule_test:
      - eval_time: 25m
        alertname: etcdHighFsyncDurations
        exp_alerts:
          - exp_labels: {job: etcd, instance: a, severity: critical}
            exp_annotations:
              summary: The disk of the log is very slow.
              description: At a one in a hundred fsyncs of the log takes 1.0183111111111112 s or longer.
          - exp_labels: {job: etcd, instance: a, severity: warning}
            exp_annotations:
              summary: The disk of the log is slow.
              description: At a one in a hundred fsyncs of the log takes 1.0183111111111112 s or longer.

  - name: a backup that is damaged after ten minutes, and not replaced
    interval: 1m
    input_series:
      - series: kvorum_backup_damage_found_total{job="etcd", instance="a"}
        values: 0x9 1x40
      - series: kvorum_backup_restorable_timestamp_seconds{job="etcd", instance="a"}
        values: 0+60x9 0x40
    alert_rule_test:
      - eval_time: 9m
        alertname: kvorumBackupDamaged
        exp_alerts: []
      - eval_time: 12m
        alertname: kvorumBackupDamaged
        exp_alerts:
          - exp_labels: {job: etcd, severity: warning}
            exp_annotations:
              summary: Files of the backup were missing or damaged.
              description: >-
                The members of etcd replace them with a full backup, but earlier moments may be lost.
                `etcdutl backup verify` shows which.
      - eval_time: 20m
        alertname: kvorumBackupNotRestorable
        exp_alerts: []
      - eval_time: 40m
        alertname: kvorumBackupNotRestorable
        exp_alerts:
          - exp_labels: {job: etcd, severity: critical}
            exp_annotations:
              summary: No recent moment is known to be restorable.
              description: >-
                No member of etcd has found a complete backup of the last 15 minutes. Their logs and
                `/readyz?verbose` say why.

  - name: a member runs alone for a restart of the other, and later for good
    interval: 1m
    input_series:
      - series: kvorum_witness_state{job="etcd", instance="a", state="alone"}
        values: 0 1 1 0x6 1x10
      - series: kvorum_witness_state{job="etcd", instance="b", state="alone"}
        values: 0x20
      - series: kvorum_witness_state{job="etcd", instance="b", state="behind"}
        values: 0 1 1 0x6 1x10
    alert_rule_test:
      - eval_time: 2m
        alertname: kvorumMemberAlone
        exp_alerts: []
      - eval_time: 2m
        alertname: kvorumMemberBehind
        exp_alerts: []
      - eval_time: 15m
        alertname: kvorumMemberAlone
        exp_alerts:
          - exp_labels: {job: etcd, instance: a, state: alone, severity: critical}
            exp_annotations:
              summary: One of two members runs alone.
              description: >-
                The writes of a are on one disk. If it is lost too, the other member cannot take
                over. Bring the other member back.
      - eval_time: 15m
        alertname: kvorumMemberBehind
        exp_alerts:
          - exp_labels: {job: etcd, instance: b, state: behind, severity: critical}
            exp_annotations:
              summary: One of two members lacks writes, and cannot lead.
              description: >-
                b needs the other member, which has run alone. Its log and `/readyz?verbose` say
                what to do if that one is lost.

  - name: a witness that is away, and unused ones in clusters of two and of three
    interval: 1m
    input_series:
      - series: kvorum_witness_state{job="etcd", instance="a", state="unusable"}
        values: 1x40
      - series: kvorum_witness_state{job="etcd", instance="two", state="unused"}
        values: 1x40
      - series: etcd_network_known_peers{job="etcd", instance="two", Remote="1"}
        values: 1x40
      - series: etcd_network_known_peers{job="etcd", instance="two", Remote="2"}
        values: 1x40
      - series: kvorum_witness_state{job="etcd", instance="three", state="unused"}
        values: 1x40
      - series: etcd_network_known_peers{job="etcd", instance="three", Remote="1"}
        values: 1x40
      - series: etcd_network_known_peers{job="etcd", instance="three", Remote="2"}
        values: 1x40
      - series: etcd_network_known_peers{job="etcd", instance="three", Remote="3"}
        values: 1x40
    alert_rule_test:
      - eval_time: 4m
        alertname: kvorumWitnessUnusable
        exp_alerts: []
      - eval_time: 6m
        alertname: kvorumWitnessUnusable
        exp_alerts:
          - exp_labels: {job: etcd, instance: a, state: unusable, severity: warning}
            exp_annotations:
              summary: A member cannot use its witness.
              description: >-
                a cannot go on if the other member is lost. Its log and `/readyz?verbose` say why.
      - eval_time: 35m
        alertname: kvorumWitnessUnused
        exp_alerts:
          - exp_labels: {job: etcd, instance: two, state: unused, severity: warning}
            exp_annotations:
              summary: A cluster of two does not use its witness.
              description: >-
                two has --witness-url, but cannot go on if the other member is lost.
                `/readyz?verbose` says why.

  - name: one of two members is a quorum if it runs alone, but not if it is behind
    interval: 1m
    input_series:
      - {series: 'up{job="etcd-alone", instance="a"}', values: 1x10}
      - {series: 'up{job="etcd-alone", instance="b"}', values: 0x10}
      - {series: 'etcd_server_has_leader{job="etcd-alone", instance="a"}', values: 1x10}
      - {series: 'up{job="etcd-behind", instance="a"}', values: 1x10}
      - {series: 'up{job="etcd-behind", instance="b"}', values: 0x10}
      - {series: 'etcd_server_has_leader{job="etcd-behind", instance="a"}', values: 0x10}
    alert_rule_test:
      - eval_time: 8m
        alertname: etcdInsufficientMembers
        exp_alerts:
          - exp_labels: {job: etcd-behind, severity: critical}
            exp_annotations:
              summary: Too few members are up for a quorum.
              description: 'Only 1 member(s) of etcd-behind are up: nothing can be written.'

  - name: a finding fires while it holds, unless it has a rule of its own
    interval: 1m
    input_series:
      - series: kvorum_finding{job="etcd", instance="a", name="certificate_expiring", severity="warning"}
        values: 1x10 0x5
      - series: kvorum_finding{job="etcd", instance="a", name="witness_alone", severity="critical"}
        values: 1x15
    alert_rule_test:
      - eval_time: 6m
        alertname: kvorumFinding
        exp_alerts:
          - exp_labels: {job: etcd, instance: a, name: certificate_expiring, severity: warning}
            exp_annotations:
              summary: A member has found something wrong.
              description: a of etcd reports certificate_expiring. `kvorum status --cluster` says what to do.
      - eval_time: 12m
        alertname: kvorumFinding
        exp_alerts: []
