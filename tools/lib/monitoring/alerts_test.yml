# Tests of config/prometheus-alerts.yml for `promtool test rules`. The job martlet-good is healthy
# and must raise no alert. The job martlet-bad has every fault.
rule_files: [../../../config/prometheus-alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - series: 'up{job="martlet-good"}'
        values: 1x19 0
      - series: 'up{job="martlet-bad"}'
        values: 0x20
      - series: 'martlet_scope_change_in_progress{job="martlet-good"}'
        values: 0x60 1x10
      - series: 'martlet_scope_change_in_progress{job="martlet-bad"}'
        values: 1x70
      - series: 'martlet_transactions_in_doubt{job="martlet-good"}'
        values: 0x19 1
      - series: 'martlet_transactions_in_doubt{job="martlet-bad"}'
        values: 1x20
      - series: 'martlet_unclean_starts_total{job="martlet-good"}'
        values: 1x20
      - series: 'martlet_unclean_starts_total{job="martlet-bad"}'
        values: 1x10 2x9
      - series: 'martlet_commands_total{job="martlet-good"}'
        values: 0+1000x20
      - series: 'martlet_commands_total{job="martlet-bad"}'
        values: 0+1000x20
      - series: 'martlet_error_replies_total{job="martlet-good", code="NOQUORUM"}'
        values: 0+5x20
      - series: 'martlet_error_replies_total{job="martlet-bad", code="NOQUORUM"}'
        values: 0+20x20
      - series: 'martlet_error_replies_total{job="martlet-good", code="ERR"}'
        values: 0+500x20
      - series: 'martlet_command_duration_seconds_bucket{job="martlet-good", le="0.131072"}'
        values: 0+100x20
      - series: 'martlet_command_duration_seconds_bucket{job="martlet-bad", le="0.131072"}'
        values: 0+90x20
      - series: 'martlet_command_duration_seconds_bucket{job="martlet-good", le="0.524288"}'
        values: 0+100x20
      - series: 'martlet_command_duration_seconds_bucket{job="martlet-bad", le="0.524288"}'
        values: 0+100x20
      - series: 'martlet_command_duration_seconds_bucket{job="martlet-good", le="+Inf"}'
        values: 0+100x20
      - series: 'martlet_command_duration_seconds_bucket{job="martlet-bad", le="+Inf"}'
        values: 0+100x20
      - series: 'martlet_overload_refusals_total{job="martlet-good"}'
        values: 7x20
      - series: 'martlet_overload_refusals_total{job="martlet-bad"}'
        values: 0+7x20
      - series: 'martlet_client_rejections_total{job="martlet-good"}'
        values: 7x20
      - series: 'martlet_client_rejections_total{job="martlet-bad"}'
        values: 0+1x20
      - series: 'martlet_disk_size_bytes{job="martlet-good"}'
        values: 1000x40
      - series: 'martlet_disk_size_bytes{job="martlet-bad"}'
        values: 1000x40
      - series: 'martlet_disk_free_bytes{job="martlet-good"}'
        values: 250x40
      - series: 'martlet_disk_free_bytes{job="martlet-bad"}'
        values: 250-1x40
      - series: 'martlet_disk_floor_bytes{job="martlet-good"}'
        values: 100x40
      - series: 'martlet_disk_floor_bytes{job="martlet-bad"}'
        values: 140x40
      - series: 'martlet_storage_damaged{job="martlet-good"}'
        values: 0x20
      - series: 'martlet_storage_damaged{job="martlet-bad"}'
        values: 1x20
      - series: 'martlet_corrupt_records_total{job="martlet-good"}'
        values: 3x20
      - series: 'martlet_corrupt_records_total{job="martlet-bad"}'
        values: 0+1x20
      - series: 'martlet_storage_background_errors_total{job="martlet-good"}'
        values: 0x20
      - series: 'martlet_storage_background_errors_total{job="martlet-bad"}'
        values: 0+1x20
      - series: 'martlet_storage_writes_stopped{job="martlet-good"}'
        values: 0x11 1 0x7
      - series: 'martlet_storage_writes_stopped{job="martlet-bad"}'
        values: 1x20
      - series: 'martlet_partitions_moving{job="martlet-good"}'
        values: 2x70
      - series: 'martlet_partitions_moving{job="martlet-bad"}'
        values: 2x70
      - series: 'martlet_topology_epoch{job="martlet-good"}'
        values: 5+1x70
      - series: 'martlet_topology_epoch{job="martlet-bad"}'
        values: 5x70
      - series: 'martlet_build_info{job="martlet-good", commit="a"}'
        values: 1x20
      - series: 'martlet_build_info{job="martlet-bad", commit="a"}'
        values: 1x20
      - series: 'martlet_build_info{job="martlet-good", commit="b"}'
        values: 1x5
      - series: 'martlet_build_info{job="martlet-bad", commit="b"}'
        values: 1x20
      - series: 'martlet_problems{job="martlet-bad", kind="unavailable", severity="critical", remedy="act"}'
        values: 1x70
      - series: 'martlet_problems{job="martlet-bad", kind="region", severity="critical", remedy="act"}'
        values: 1x70
      - series: 'martlet_problems{job="martlet-bad", kind="down", severity="critical", remedy="act"}'
        values: 1x70
      - series: 'martlet_problems{job="martlet-bad", kind="clock", severity="critical", remedy="act"}'
        values: 1x70
      - series: 'martlet_problems{job="martlet-bad", kind="disk", severity="critical", remedy="act"}'
        values: 1x70
      - series: 'martlet_problems{job="martlet-bad", kind="unready", severity="critical", remedy="act"}'
        values: 1x70
      - series: 'martlet_problems{job="martlet-bad", kind="logs", severity="critical", remedy="act"}'
        values: 1x70
      - series: 'martlet_problems{job="martlet-bad", kind="certificate_expiry", severity="critical", remedy="act"}'
        values: 1x70
      - series: 'martlet_problems{job="martlet-bad", kind="leader", severity="warning", remedy="act"}'
        values: 1x70
      - series: 'martlet_problems{job="martlet-bad", kind="atomicity", severity="warning", remedy="act"}'
        values: 1x70
      - series: 'martlet_problems{job="martlet-bad", kind="region_lag", severity="warning", remedy="act"}'
        values: 1x70
      - series: 'martlet_problems{job="martlet-bad", kind="hints_old", severity="warning", remedy="act"}'
        values: 1x70
      - series: 'martlet_problems{job="martlet-bad", kind="hints_dropped", severity="warning", remedy="act"}'
        values: 1x70
      - series: 'martlet_problems{job="martlet-bad", kind="repair", severity="warning", remedy="act"}'
        values: 1x70
      - series: 'martlet_problems{job="martlet-bad", kind="tombstones", severity="warning", remedy="act"}'
        values: 1x70
      - series: 'martlet_problems{job="martlet-bad", kind="backup", severity="warning", remedy="act"}'
        values: 1x70
      - series: 'martlet_problems{job="martlet-bad", kind="certificate", severity="warning", remedy="act"}'
        values: 1x70
      - series: 'martlet_problems{job="martlet-bad", kind="replicas", severity="warning", remedy="act"}'
        values: 1x70
      - series: 'martlet_problems{job="martlet-good", kind="unready", severity="critical"}'
        values: _x17 1x2
      - series: 'martlet_problems{job="martlet-good", kind="settings", severity="notice"}'
        values: 1x70
    alert_rule_test:
      - alertname: MartletProblem
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: martlet-bad, kind: replicas, severity: warning, remedy: act}
            exp_annotations:
              summary: "martlet-bad has the problem 'replicas': see martletctl status"
              description: "What to do: act."
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="MartletProblem", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletNodeDown", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletNodeNotReady", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletPartitionsUnavailable", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletPeerUnreachable", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletAtomicityFallback", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletTransactionsInDoubt", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletNoLeader", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletNodeCrashed", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletRequestsFailing", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletHighLatency", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletLoadShedding", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletConnectionsRejected", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletClockSkew", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletDiskFull", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletDiskNearFloor", alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletDiskFilling", alertstate="firing"})
        eval_time: 40m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletDataCorruption", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletStorageErrors", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletWriteStall", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletRegionUnreachable", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletRegionLagging", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletScopeChangeStalled", alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletHintsOld", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletHintsDropped", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletRepairOverdue", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletTombstonesOld", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletPartitionLogStuck", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletRebalanceStalled", alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletBackupOverdue", alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletMixedBuilds", alertstate="pending"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletCertificateExpiring", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
      - expr: count by (job) (ALERTS{alertname="MartletCertificateExpiryImminent", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="martlet-bad"}', value: 1}]
