# Prometheus alert rules for Martlet. List this file under `rule_files`.
#
# The rules expect one scrape job per cluster, with a name that starts with "martlet", whose targets
# are the admin ports of all its nodes. `critical` means that requests fail or data is at risk now;
# `warning` needs attention within a working day.
groups:
  # The nodes find these problems themselves, and supply the severity and the remedy as labels.
  # `martletctl status` and the dashboard show the same ones, in more detail.
  - name: martlet-problems
    rules:
      - alert: MartletPartitionsUnavailable
        expr: martlet_problems{kind="unavailable"}
        for: 1m
        annotations:
          summary: "Partitions lack a quorum as seen from {{ $labels.instance }}"
          description: &remedy "What to do: {{ $labels.remedy }}."
      - alert: MartletRegionUnreachable
        expr: count by (job, kind, severity, remedy) (martlet_problems{kind="region"})
        for: 1m
        annotations:
          summary: "A region of {{ $labels.job }} is unreachable from {{ $value }} nodes"
          description: *remedy
      - alert: MartletPeerUnreachable
        expr: count by (job, kind, severity, remedy) (martlet_problems{kind=~"down|refused|unreachable"})
        for: 5m
        annotations:
          summary: "Members of {{ $labels.job }} are unreachable from {{ $value }} nodes"
          description: *remedy
      - alert: MartletClockSkew
        expr: martlet_problems{kind="clock"}
        annotations:
          summary: "Martlet node {{ $labels.instance }} rejects commands because its clock is wrong"
          description: *remedy
      - alert: MartletDiskFull
        expr: martlet_problems{kind="disk"}
        annotations:
          summary: "Martlet node {{ $labels.instance }} rejects writes because its disk is full"
          description: *remedy
      - alert: MartletNodeNotReady
        expr: martlet_problems{kind="unready"}
        for: 5m
        annotations:
          summary: "Martlet node {{ $labels.instance }} is not ready"
          description: *remedy
      - alert: MartletPartitionLogStuck
        expr: martlet_problems{kind="logs"}
        for: 1m
        annotations:
          summary: "Partition logs on {{ $labels.instance }} make no progress"
          description: *remedy
      - alert: MartletCertificateExpiryImminent
        expr: martlet_problems{kind="certificate_expiry"}
        annotations:
          summary: "A TLS certificate of {{ $labels.instance }} expires within 7 days"
          description: *remedy
      - alert: MartletNoLeader
        expr: count by (job, kind, severity, remedy) (martlet_problems{kind="leader"})
        for: 5m
        annotations:
          summary: "{{ $value }} nodes of {{ $labels.job }} know of no leader"
          description: *remedy
      - alert: MartletAtomicityFallback
        expr: martlet_problems{kind="atomicity"}
        annotations:
          summary: "Requests on {{ $labels.instance }} were not atomic"
          description: *remedy
      - alert: MartletRegionLagging
        expr: count by (job, kind, severity, remedy) (martlet_problems{kind="region_lag"})
        for: 2m
        annotations:
          summary: "A region of {{ $labels.job }} is over a minute behind"
          description: *remedy
      - alert: MartletHintsOld
        expr: martlet_problems{kind="hints_old"}
        for: 5m
        annotations:
          summary: "Hints on {{ $labels.instance }} have waited for over an hour"
          description: *remedy
      - alert: MartletHintsDropped
        expr: martlet_problems{kind="hints_dropped"}
        annotations:
          summary: "Martlet node {{ $labels.instance }} has dropped hints"
          description: *remedy
      - alert: MartletRepairOverdue
        expr: martlet_problems{kind="repair"}
        for: 5m
        annotations:
          summary: "Anti-entropy on {{ $labels.instance }} is overdue"
          description: *remedy
      - alert: MartletTombstonesOld
        expr: martlet_problems{kind="tombstones"}
        for: 5m
        annotations:
          summary: "Tombstones on {{ $labels.instance }} have not been purged for over a day"
          description: *remedy
      - alert: MartletBackupOverdue
        expr: count by (job, kind, severity, remedy) (martlet_problems{kind="backup"})
        for: 30m
        annotations:
          summary: "{{ $value }} nodes of {{ $labels.job }} have no backup from the last two backup periods"
          description: *remedy
      - alert: MartletCertificateExpiring
        expr: martlet_problems{kind="certificate"}
        annotations:
          summary: "A TLS certificate of {{ $labels.instance }} expires within 30 days"
          description: *remedy
      # Every problem that no other rule has taken up, such as too few replicas or a waiting plan.
      - alert: MartletProblem
        expr: >-
          count by (job, kind, severity, remedy) (martlet_problems{severity!="notice"})
          unless on (job, kind) ALERTS{alertname!="MartletProblem"}
        for: 5m
        annotations:
          summary: "{{ $labels.job }} has the problem '{{ $labels.kind }}': see martletctl status"
          description: *remedy

  # The remaining rules need what no node has: a history, or a view from outside. The label `kind`
  # names the problem that a rule takes up.
  - name: martlet-availability
    rules:
      - alert: MartletNodeDown
        expr: up{job=~"martlet.*"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Martlet node {{ $labels.instance }} cannot be scraped"
          description: >-
            Start the node. If its data is lost for good, `martletctl forget --plan NODE` shows what
            removing it would lose.
      - alert: MartletTransactionsInDoubt
        expr: martlet_transactions_in_doubt > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot learn the outcome of {{ $value }} transactions"
          description: Their strict keys are blocked. Bring the missing nodes back.
      - alert: MartletNodeCrashed
        expr: increase(martlet_unclean_starts_total[30m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Martlet node {{ $labels.instance }} restarted after a crash"
          description: Look for the cause in its log and in the kernel's log.

  - name: martlet-regions
    rules:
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
        labels: {severity: critical, kind: errors}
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
        labels: {severity: warning, kind: overload}
        annotations:
          summary: "Martlet node {{ $labels.instance }} rejects requests because it is overloaded"
          description: Reduce the load or add nodes.
      - alert: MartletConnectionsRejected
        expr: increase(martlet_client_rejections_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Martlet node {{ $labels.instance }} has reached maxclients"
          description: Look for a connection leak, or raise `maxclients` and the open file limit.

  - name: martlet-storage
    rules:
      # Writes stop at the floor, which is about 1.4 times 'memory', and not at zero.
      - alert: MartletDiskNearFloor
        expr: >-
          martlet_disk_free_bytes < 2 * martlet_disk_floor_bytes
          or martlet_disk_free_bytes < martlet_disk_floor_bytes + 0.1 * martlet_disk_size_bytes
          or (martlet_disk_free_bytes < martlet_disk_floor_bytes + 0.3 * martlet_disk_size_bytes
            and predict_linear(martlet_disk_free_bytes[6h], 86400) < martlet_disk_floor_bytes)
        for: 5m
        labels: {severity: warning, kind: disk_filling}
        annotations:
          summary: "Writes on {{ $labels.instance }} will stop soon: {{ $value | humanize1024 }}B are free"
          description: They stop at martlet_disk_floor_bytes. Free some space, enlarge the disk or add nodes.
      - alert: MartletDiskFilling
        expr: >-
          martlet_disk_free_bytes / martlet_disk_size_bytes < 0.1
          or (martlet_disk_free_bytes / martlet_disk_size_bytes < 0.3
            and predict_linear(martlet_disk_free_bytes[6h], 86400) < 0)
        for: 30m
        labels: {severity: warning, kind: disk_filling}
        annotations:
          summary: "The disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} free"
          description: It is nearly full, or will be within a day. Free some space or add nodes.
      - alert: MartletDataCorruption
        expr: martlet_storage_damaged == 1 or increase(martlet_corrupt_records_total[1h]) > 0
        labels: {severity: critical, kind: corruption}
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
