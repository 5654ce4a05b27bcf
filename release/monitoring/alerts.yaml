# Alerts for Prometheus. They take for granted that the members of a cluster are scraped under one job, and that this job has the
# name "quoin" or "etcd"; most of them hold for members of either.
groups:
  - name: quoin
    rules:
      - alert: QuoinMemberDown
        expr: up{job=~"quoin|etcd"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.instance }} does not answer."
          runbook: >-
            Look at its log and whether the process runs. If its machine or disk is gone, start it with the same settings and an
            empty data directory, and it rejoins: a cluster that waits for it tolerates one failure less.

      - alert: QuoinQuorumAtRisk
        expr: count by (job) (up{job=~"quoin|etcd"} == 1) <= floor(count by (job) (up{job=~"quoin|etcd"}) / 2) + 1
          and count by (job) (up{job=~"quoin|etcd"}) > 2 and count by (job) (up{job=~"quoin|etcd"} == 0) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "One more member that fails ends the writes of {{ $labels.job }}."
          runbook: >-
            Bring a member back before anything else, and put off upgrades and restarts. When a majority is lost for good, restore
            the cluster from a snapshot (`quoinutl snapshot restore`), or make one member a new cluster with --force-new-cluster.

      - alert: QuoinNoLeader
        expr: etcd_server_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Member {{ $labels.instance }} knows no leader: it takes no writes, and no linearizable reads."
          runbook: >-
            If all members say so, a majority can not reach each other: look at the network between the peer ports, and at the
            clocks and certificates of the members. If only this one does, it is cut off.

      - alert: QuoinManyLeaderChanges
        expr: increase(etcd_server_leader_changes_seen_total[15m]) > 4
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.instance }} saw {{ $value | humanize }} changes of the leader in 15 minutes."
          runbook: >-
            Leaders that are too slow lose their place. Look at the fsync of the log and at the round trip between members first, then
            at who else uses the processor. Raise --heartbeat-interval and --election-timeout where members are far from each other.

      - alert: QuoinLateHeartbeats
        expr: rate(etcd_server_heartbeat_send_failures_total[10m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The leader {{ $labels.instance }} is late with its heartbeats: it does not get its processor."
          runbook: Give the member processors of its own, or move what runs beside it. Heartbeats of quoin do not wait for the disk.

      - alert: QuoinSlowFsync
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One sync of the log in 100 takes {{ $value | humanizeDuration }} on {{ $labels.instance }}."
          runbook: >-
            Every write waits for this. Put the log on a disk of its own (--wal-dir), one that has a cache that survives a loss of
            power; find out who else writes to it.

      - alert: QuoinDiskStalled
        expr: quoin_disk_stalled_seconds > 1 or increase(quoin_disk_stalls_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} does not answer; the member says that it is not ready, and does not lead."
          runbook: >-
            Look at the kernel log of the machine and at the state of its disk or volume. The member goes on by itself when the disk
            answers again; replace the disk, or the member, if it keeps happening.

      - alert: QuoinUnready
        expr: quoin_unready == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.instance }} sends its clients away ({{ $labels.reason }})."
          runbook: >-
            disk_stalled: the disk does not answer, see above. differs: the member holds something else than the others; move its data
            directory aside and restart it. rejoining, diverged, unconfirmed: `quoinctl status` says what the member is waiting for.

      - alert: QuoinDatabaseAlmostFull
        expr: etcd_mvcc_db_total_size_in_bytes / (etcd_server_quota_backend_bytes > 0) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The database of {{ $labels.instance }} has {{ $value | humanizePercentage }} of its quota; writes end at all of it."
          runbook: >-
            If much of it is free (etcd_mvcc_db_total_size_in_use_in_bytes is far below), run `quoinctl defrag`, which does not stop the
            member. Else compact (`quoinctl compact`, or --auto-compaction-retention), find out who writes so much, or raise
            --quota-backend-bytes on every member.

      - alert: QuoinNoSpace
        expr: etcd_debugging_server_alarms{alarm_type="NOSPACE"} == 1
        labels: {severity: critical}
        annotations:
          summary: "Member {{ $labels.server_id }} has raised the alarm NOSPACE: the cluster takes no writes but deletions."
          runbook: >-
            Compact, run `quoinctl defrag` on every member, or raise --quota-backend-bytes; then `quoinctl alarm disarm`.

      - alert: QuoinCorrupt
        expr: etcd_debugging_server_alarms{alarm_type="CORRUPT"} == 1
        labels: {severity: critical}
        annotations:
          summary: "Member {{ $labels.server_id }} holds something else than the others."
          runbook: >-
            Compare `quoinctl endpoint hashkv --cluster`. Stop the member that differs, move its data directory aside and start
            it again, then `quoinctl alarm disarm`. Check the memory and the disk of the machine.

      - alert: QuoinProposalsFail
        expr: increase(etcd_server_proposals_failed_total[15m]) > 5
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} requests got no answer from {{ $labels.instance }} in 15 minutes."
          runbook: >-
            There was no leader for a time, or it was too slow: look at leader changes, the fsync of the log, and whether members are
            down. Clients do not know whether such a write took place.

      - alert: QuoinRequestsRefused
        expr: rate(quoin_requests_refused_total{reason!="too_large"}[5m]) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.instance }} refuses requests ({{ $labels.reason }})."
          runbook: >-
            apply_lag, in_flight and queue: more comes than the member can do; look at the apply lag and the fsync of the log, and slow
            the clients down. no_space and corrupt: an alarm is active, see `quoinctl alarm list`.

      - alert: QuoinApplyLag
        expr: quoin_raft_apply_lag_entries > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.instance }} is {{ $value | humanize }} log entries behind with applying."
          runbook: >-
            Reads through this member are late by as much, and from --max-apply-lag on it refuses requests. Look at
            quoin_backend_pending_bytes: if that is at its bound the database is too slow to write; else the processor is taken.

      - alert: QuoinFollowerBehind
        expr: quoin_raft_follower_lag_entries > 10000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.remote }} is {{ $value | humanize }} log entries behind the leader."
          runbook: >-
            If it is down, see there. Else look at its disk and at the network to it; a snapshot brings it up to date when the log does not
            go back far enough (etcd_network_snapshot_send_failures tells if that fails).

      - alert: QuoinPeerUnreachable
        expr: etcd_network_active_peers == 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.instance }} has no connection from {{ $labels.Remote }}."
          runbook: If that member is up, look at the network between their peer ports, in this direction, and at their certificates.

      - alert: QuoinSlowPeer
        expr: histogram_quantile(0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket[10m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "It takes {{ $value | humanizeDuration }} from {{ $labels.instance }} to {{ $labels.To }} and back."
          runbook: Look at the network between the two; --election-timeout has to be ten times as long as the round trip.

      - alert: QuoinWatchBacklog
        expr: quoin_watch_backlog_bytes > 256e6 or etcd_debugging_mvcc_slow_watcher_total > 1000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Watchers of {{ $labels.instance }} do not keep up."
          runbook: >-
            Some clients do not read what they watch, or watch more than their network carries. They lose nothing until a compaction
            takes it; find them by their connections, and let them watch less.

      - alert: QuoinLeasesOverdue
        expr: quoin_leases_overdue > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} leases are over whose keys are still there."
          runbook: Ends of leases go through the log and are late when it is; look at the fsync of the log and the apply lag of the leader.

      - alert: QuoinCertificateEnds
        expr: quoin_tls_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.file }} of {{ $labels.instance }} ends in {{ $value | humanizeDuration }} ({{ $labels.kind }}, {{ $labels.use }} port)."
          runbook: >-
            Put a new file in its place; the member reads it without a restart. Do it for every member, and mind that clients and
            members trust the authority of the new one before the old one ends.

      - alert: QuoinFewFiles
        expr: os_fd_used / os_fd_limit > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of the files and connections open that it may."
          runbook: Raise LimitNOFILE of the service; look whether a client opens connections without end.

      - alert: QuoinSlowCalls
        expr: >-
          histogram_quantile(0.99, sum by (instance, grpc_method, le)
          (rate(grpc_server_handling_seconds_bucket{grpc_type="unary", grpc_method!~"Defragment|Compact|HashKV|Hash"}[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One {{ $labels.grpc_method }} in 100 takes {{ $value | humanizeDuration }} at {{ $labels.instance }}."
          runbook: >-
            Look at the fsync of the log for writes; for ranges, at how much clients ask for at once. Members show this with
            --metrics=extensive only.

  # The instances of `quoin-backup run` for one cluster share a job whose name begins with "quoin-backup". One working instance is
  # enough. max_over_time bridges restarts, after which the timestamps are 0 for a while. The limits fit the default intervals.
  - name: quoin-backup
    rules:
      - alert: QuoinBackupDown
        expr: max by (job) (up{job=~"quoin-backup.*"}) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No instance of {{ $labels.job }} answers."
          runbook: Read the end of its log. It exits at startup if a setting is wrong, or if the cluster or the destination refuses it.

      - alert: QuoinBackupStale
        expr: time() - max by (job) (max_over_time(quoin_backup_last_increment_timestamp_seconds[1d])) > 300
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} does not back up new writes."
          runbook: Its log says whether the cluster or the destination fails. Until that is fixed, take snapshots with `quoinctl snapshot save`.

      - alert: QuoinBackupNoFullCopy
        expr: time() - max by (job) (max_over_time(quoin_backup_last_full_timestamp_seconds[1d])) > 3 * 3600
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has no full copy from the last 3 hours."
          runbook: Read its log, and check the free space in --temp-dir and in the destination.

      - alert: QuoinBackupUnverified
        expr: time() - max by (job) (max_over_time(quoin_backup_last_verified_timestamp_seconds[1d])) > 3 * 3600
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has not verified a restore in the last 3 hours."
          runbook: Run `quoin-backup check`. It restores the newest backup to a temporary directory and says what is wrong.

      # Failed increments and full copies are normal while members restart. The alerts above fire if they persist.
      - alert: QuoinBackupFailed
        expr: increase(quoin_backup_failures_total{operation=~"verify|prune"}[2h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} failed to {{ $labels.operation }} backups."
          runbook: Read its log. `quoin-backup list` marks damaged backups. Pruning needs permission to delete objects.
