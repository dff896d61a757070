# Prometheus alert rules for Martlet. List this file under `rule_files`.
#
# The rules expect one scrape job per cluster, with a name that starts with "martlet", whose targets
# are the admin ports of all its nodes. `critical` means that requests fail or data is at risk now;
# `warning` needs attention within a working day.
groups:
  - name: martlet-availability
    rules:
      - alert: MartletNodeDown
        expr: up{job=~"martlet.*"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Martlet node {{ $labels.instance }} cannot be scraped"
          description: >-
            Start the node. If its data is lost for good, remove it with `martletctl forget`.
      - alert: MartletNodeNotReady
        expr: martlet_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Martlet node {{ $labels.instance }} is not ready"
          description: GET /ready on its admin port gives the reason.
      - alert: MartletPartitionsUnavailable
        expr: martlet_partitions_unavailable > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions lack a quorum as seen from {{ $labels.instance }}"
          description: Requests for their keys can fail. Bring the missing nodes back.
      - alert: MartletPeerUnreachable
        expr: count by (job, node) (martlet_peer_reachable == 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Martlet node {{ $labels.node }} is unreachable from {{ $value }} other nodes"
          description: If its process runs, check the network between the peer ports.
      - alert: MartletAtomicityFallback
        expr: increase(martlet_atomicity_fallbacks_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Transactions on {{ $labels.instance }} were not atomic: {{ $labels.reason }}"
          description: To have them refused instead, give their keyspace `atomicity=strict`.
      - alert: MartletTransactionsInDoubt
        expr: martlet_transactions_in_doubt > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot learn the outcome of {{ $value }} transactions"
          description: Their strict keys are blocked. Bring the missing nodes back.
      - alert: MartletNoLeader
        expr: max by (job) (martlet_consensus_leader) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Martlet cluster {{ $labels.job }} has no leader"
          description: The topology cannot change until a majority of the voters is reachable.
      - alert: MartletNodeCrashed
        expr: increase(martlet_unclean_starts_total[30m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Martlet node {{ $labels.instance }} restarted after a crash"
          description: Look for the cause in its log and in the kernel's log.

  - name: martlet-regions
    rules:
      - alert: MartletRegionUnreachable
        expr: count by (job, region) (martlet_region_members_reachable == 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Region {{ $labels.region }} is unreachable from {{ $value }} nodes"
          description: >-
            Check the WAN. If the region is lost for good, run `martletctl region forget`.
      - alert: MartletRegionLagging
        expr: max by (job, region) (martlet_region_lag_seconds) > 60
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Region {{ $labels.region }} is {{ $value | humanizeDuration }} behind"
          description: >-
            It serves stale data, and these writes would be lost with the region that made them.
            Check its nodes, the WAN and `wan-rate-max`.
      - alert: MartletScopeChangeStalled
        expr: max by (job) (martlet_scope_change_in_progress) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "A scope change in {{ $labels.job }} has been in progress for an hour"
          description: Writes to its keys need every region meanwhile. Bring the missing nodes back.

  - name: martlet-requests
    rules:
      # Errors such as ERR and WRONGTYPE are the client's, and are not counted.
      - alert: MartletRequestsFailing
        expr: >-
          sum by (job) (rate(martlet_error_replies_total{
            code=~"CLOCK|CLUSTERDOWN|DISKFULL|NOQUORUM|OVERLOADED|TRYAGAIN"}[5m]))
          / sum by (job) (rate(martlet_commands_total[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of requests to {{ $labels.job }} fail"
          description: The Errors chart on the admin page shows the error codes.
      # Set the threshold to what your application needs.
      - alert: MartletHighLatency
        expr: >-
          histogram_quantile(0.99,
            sum by (job, instance, le) (rate(martlet_command_duration_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "99th percentile latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          description: Check the node's CPU and disk, and SLOWLOG GET.
      - alert: MartletLoadShedding
        expr: sum by (job, instance) (rate(martlet_overload_refusals_total[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Martlet node {{ $labels.instance }} rejects requests because it is overloaded"
          description: Reduce the load or add nodes.
      - alert: MartletConnectionsRejected
        expr: increase(martlet_client_rejections_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Martlet node {{ $labels.instance }} has reached maxclients"
          description: Look for a connection leak, or raise `maxclients` and the open file limit.
      - alert: MartletClockSkew
        expr: increase(martlet_clock_refusals_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "Martlet node {{ $labels.instance }} rejects commands because its clock is wrong"
          description: Check time synchronization on that machine.

  - name: martlet-storage
    rules:
      - alert: MartletDiskFull
        expr: martlet_disk_state > 0
        labels: {severity: critical}
        annotations:
          summary: "Martlet node {{ $labels.instance }} rejects writes because its disk is full"
          description: Free some space or enlarge the disk. Writes resume by themselves.
      # Writes stop at the floor, which is about 1.4 times 'memory', and not at zero.
      - alert: MartletDiskNearFloor
        expr: >-
          martlet_disk_free_bytes < 2 * martlet_disk_floor_bytes
          or martlet_disk_free_bytes < martlet_disk_floor_bytes + 0.1 * martlet_disk_size_bytes
          or (martlet_disk_free_bytes < martlet_disk_floor_bytes + 0.3 * martlet_disk_size_bytes
            and predict_linear(martlet_disk_free_bytes[6h], 86400) < martlet_disk_floor_bytes)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Writes on {{ $labels.instance }} will stop soon: {{ $value | humanize1024 }}B are free"
          description: They stop at martlet_disk_floor_bytes. Free some space, enlarge the disk or add nodes.
      - alert: MartletDiskFilling
        expr: >-
          martlet_disk_free_bytes / martlet_disk_size_bytes < 0.1
          or (martlet_disk_free_bytes / martlet_disk_size_bytes < 0.3
            and predict_linear(martlet_disk_free_bytes[6h], 86400) < 0)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} free"
          description: It is nearly full, or will be within a day. Free some space or add nodes.
      - alert: MartletDataCorruption
        expr: martlet_storage_damaged == 1 or increase(martlet_corrupt_records_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "Martlet node {{ $labels.instance }} has read corrupt data"
          description: Other replicas supply the affected keys. Check the disk, and replace it if it fails.
      - alert: MartletStorageErrors
        expr: increase(martlet_storage_background_errors_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "Flushes or compactions fail on {{ $labels.instance }}"
          description: The node's log has RocksDB's error.
      - alert: MartletWriteStall
        expr: avg_over_time(martlet_storage_writes_stopped[10m]) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Writes on {{ $labels.instance }} often wait for flushes or compactions"
          description: The disk is too slow for the write rate. Reduce the rate or add nodes.

  - name: martlet-replication
    rules:
      - alert: MartletHintsOld
        expr: max by (job, node) (martlet_hint_age_seconds) > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Hints for node {{ $labels.node }} have waited for {{ $value | humanizeDuration }}"
          description: The node misses these writes. `martletctl hints` shows the state of delivery.
      - alert: MartletHintsDropped
        expr: increase(martlet_hints_dropped_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Martlet node {{ $labels.instance }} has dropped hints"
          description: >-
            They exceeded `hint-bytes-max` or `hint-age-max`, or were unreadable. Anti-entropy
            repairs the affected partitions from the other replicas.
      # Keep the threshold above three times `anti-entropy-period`.
      - alert: MartletRepairOverdue
        expr: max by (job, instance) (martlet_anti_entropy_age_seconds) > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Anti-entropy on {{ $labels.instance }} is {{ $value | humanizeDuration }} behind"
          description: Replicas may differ. `martletctl repair` shows what it waits for.
      - alert: MartletTombstonesOld
        expr: martlet_tombstones_age_seconds > 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Tombstones on {{ $labels.instance }} have not been purged for over a day"
          description: Deleted keys still take space. `martletctl repair` shows what the purge waits for.
      - alert: MartletPartitionLogStuck
        expr: sum by (job, instance) (martlet_logs_stuck) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partition logs on {{ $labels.instance }} make no progress"
          description: >-
            Commands on their linearizable keys may fail. `martletctl status` names the partitions.
            Check that their replicas are up, have disk space and report no corruption.
      # Every step of a partition's move makes a new epoch.
      - alert: MartletRebalanceStalled
        expr: >-
          sum by (job) (martlet_partitions_moving) > 0
          and max by (job) (changes(martlet_topology_epoch[1h])) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No partition of {{ $labels.job }} has finished a step of its move for an hour"
          description: The admin page and `martletctl transfers` show what the plan waits for.

  - name: martlet-operations
    rules:
      - alert: MartletMixedBuilds
        expr: count by (job) (count by (job, version, commit) (martlet_build_info)) > 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "Nodes of {{ $labels.job }} have run different builds for a day"
          description: Finish the upgrade or roll it back.
      - alert: MartletBackupOverdue
        expr: >-
          max by (job) (martlet_backup_period_seconds) > 0 unless
          min by (job) (martlet_backup_age_seconds) <= 2 * max by (job) (martlet_backup_period_seconds)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has no backup from the last two backup periods"
          description: The nodes log why a scheduled backup has failed.
      - alert: MartletCertificateExpiring
        expr: martlet_tls_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within 30 days"
          description: Replace the file. The node reloads it without a restart.
      - alert: MartletCertificateExpiryImminent
        expr: martlet_tls_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        labels: {severity: critical}
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within 7 days"
          description: TLS connections fail once it has expired. Replace the file now.
