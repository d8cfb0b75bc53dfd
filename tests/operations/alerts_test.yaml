# `promtool test rules` runs this: what each alert fires at, and that a cluster that is well raises none.
rule_files: [../../deploy/helm/konik/monitoring/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a cluster that is well
    interval: 1m
    input_series:
      - {series: 'konik_role{job="konik", node="n1"}', values: '2x600'}
      - {series: 'konik_role{job="konik", node="n2"}', values: '0x600'}
      - {series: 'konik_members{job="konik", node="n1"}', values: '3x600'}
      - {series: 'konik_members_in_reach{job="konik", node="n1"}', values: '3x600'}
      - {series: 'konik_term{job="konik", node="n1"}', values: '7x600'}
      - {series: 'konik_sync_seconds_bucket{job="konik", node="n1", le="0.005"}', values: '0+100x600'}
      - {series: 'konik_sync_seconds_bucket{job="konik", node="n1", le="+Inf"}', values: '0+100x600'}
      - {series: 'konik_commit_seconds_bucket{job="konik", node="n1", le="0.02"}', values: '0+100x600'}
      - {series: 'konik_commit_seconds_bucket{job="konik", node="n1", le="+Inf"}', values: '0+100x600'}
      - {series: 'konik_commit_index{job="konik", node="n1"}', values: '0+100x600'}
      - {series: 'konik_applied_index{job="konik", node="n1"}', values: '0+100x600'}
      - {series: 'konik_disk_bytes{job="konik", node="n1"}', values: '100x600'}
      - {series: 'konik_disk_free_bytes{job="konik", node="n1"}', values: '80x600'}
      - {series: 'konik_checkpoint_behind_seconds{job="konik", node="n1"}', values: '30x600'}
      - {series: 'konik_queue_queued_calls{job="konik", node="n1", tenant="default", task_def="pay", queue="default"}', values: '20x600'}
      - {series: 'konik_queue_oldest_call_timestamp_seconds{job="konik", node="n1", tenant="default", task_def="pay", queue="default"}', values: '0+60x600'}
      - {series: 'konik_status_changes_total{job="konik", node="n1", change="taskattempt_running_to_error"}', values: '0+1x600'}
      - {series: 'konik_status_changes_total{job="konik", node="n1", change="taskattempt_running_to_success"}', values: '0+99x600'}
      - {series: 'konik_certificate_expires_timestamp_seconds{job="konik", node="n1", file="node.pem"}', values: '31536000x600'}
      - {series: 'konik_last_backup_timestamp_seconds{job="konik", node="n1"}', values: '0x600'}
      - {series: 'konik_defects_total{job="konik", node="n1"}', values: '0x600'}
      - {series: 'konik_memory_limit_bytes{job="konik", instance="i1", node="n1"}', values: '1000x600'}
      - {series: 'konik_memory_bytes{job="konik", instance="i1", node="n1"}', values: '500x600'}
      - {series: 'konik_role{job="konik", instance="i1", node="n1"}', values: '2x600'}
      - {series: 'process_open_fds{job="konik", instance="i1"}', values: '50x600'}
      - {series: 'process_max_fds{job="konik", instance="i1"}', values: '100x600'}
      - {series: 'process_open_fds{job="another", instance="i2"}', values: '99x600'}
      - {series: 'process_max_fds{job="another", instance="i2"}', values: '100x600'}
      - {series: 'konik_rpcs_total{job="konik", method="RunWf", status="OK"}', values: '0+100x600'}
      - {series: 'konik_rpcs_total{job="konik", method="RunWf", status="RESOURCE_EXHAUSTED"}', values: '0+1x600'}
      - {series: 'konik_machine_version_known{job="konik", node="n1"}', values: '1x600'}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 10h
        exp_samples: []

  - name: nobody leads, and one of three is missing
    interval: 15s
    input_series:
      - {series: 'konik_role{job="konik", node="n1"}', values: '0x40'}
      - {series: 'konik_role{job="konik", node="n2"}', values: '1x40'}
      - {series: 'konik_members{job="konik", node="n1"}', values: '3x40'}
      - {series: 'konik_members_in_reach{job="konik", node="n1"}', values: '2x40'}
      - {series: 'konik_health_nodes_answered{job="konik", node="n1"}', values: '2x40'}
      - {series: 'konik_problem{job="konik", node="n1", kind="partition-unavailable", runbook="lost-majority"}', values: '1x40'}
      - {series: 'konik_problem{job="konik", node="n1", kind="node-down", subject="n3"}', values: '1x40'}
    alert_rule_test:
      - {alertname: KonikNoLeader, eval_time: 5m, exp_alerts: [{exp_labels: {job: konik, severity: critical, runbook: lost-majority}, exp_annotations: {
          summary: "Cluster konik has no leader among the nodes that report.",
          description: "A majority of the members must run and reach each other. `konik health` names the cause.", runbook: lost-majority}}]}
    promql_expr_test:
      - expr: ALERTS{alertname="KonikMemberMissing", alertstate="firing"}
        eval_time: 5m
        exp_samples: [{labels: 'ALERTS{alertname="KonikMemberMissing", alertstate="firing", job="konik", severity="warning", subject="n3"}', value: 1}]
      - expr: ALERTS{alertname="KonikNoMajority"}
        eval_time: 5m
        exp_samples: []

  - name: all nodes of one cluster disappear, and one node of another
    interval: 1m
    input_series:
      - {series: 'konik_role{namespace="a", job="orders", node="n1"}', values: '2x10 stale'}
      - {series: 'konik_role{namespace="a", job="orders", node="n2"}', values: '0x10 stale'}
      - {series: 'konik_role{namespace="b", job="orders", node="n1"}', values: '2x300'}
      - {series: 'konik_role{namespace="b", job="orders", node="n2"}', values: '0x10 stale'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 14m
        exp_samples: [{labels: 'ALERTS{alertname="KonikClusterDown", alertstate="firing", job="orders", severity="critical", namespace="a"}', value: 1}]
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5h
        exp_samples: [{labels: 'ALERTS{alertname="KonikClusterDown", alertstate="firing", job="orders", severity="critical", namespace="a"}', value: 1}]

  - name: no node has ever answered, and other jobs are down too
    interval: 1m
    input_series:
      - {series: 'up{job="konik", instance="i1"}', values: '0x10'}
      - {series: 'up{job="konik", instance="i2"}', values: '0x10'}
      - {series: 'up{job="konik-workers", instance="i3"}', values: '0x10'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples: [{labels: 'ALERTS{alertname="KonikClusterDown", alertstate="firing", job="konik", severity="critical"}', value: 1}]

  - name: two of three are missing
    interval: 15s
    input_series:
      - {series: 'konik_members{job="konik", node="n1"}', values: '3x40'}
      - {series: 'konik_members_in_reach{job="konik", node="n1"}', values: '1x40'}
    promql_expr_test:
      - expr: ALERTS{alertname="KonikNoMajority", alertstate="firing"}
        eval_time: 5m
        exp_samples: [{labels: 'ALERTS{alertname="KonikNoMajority", alertstate="firing", job="konik", severity="critical"}', value: 1}]

  - name: everything that is slow, full, late or old
    interval: 1m
    input_series:
      - {series: 'konik_term{job="konik", node="n1"}', values: '0+1x450'}
      - {series: 'konik_sync_seconds_bucket{job="konik", node="n1", le="0.005"}', values: '0+90x450'}
      - {series: 'konik_sync_seconds_bucket{job="konik", node="n1", le="0.5"}', values: '0+100x450'}
      - {series: 'konik_sync_seconds_bucket{job="konik", node="n1", le="+Inf"}', values: '0+100x450'}
      - {series: 'konik_commit_seconds_bucket{job="konik", node="n1", le="0.5"}', values: '0+90x450'}
      - {series: 'konik_commit_seconds_bucket{job="konik", node="n1", le="2"}', values: '0+100x450'}
      - {series: 'konik_commit_seconds_bucket{job="konik", node="n1", le="+Inf"}', values: '0+100x450'}
      - {series: 'konik_commit_index{job="konik", node="n1"}', values: '50000x450'}
      - {series: 'konik_commit_index{job="konik", node="n2"}', values: '20000x450'}
      - {series: 'konik_applied_index{job="konik", node="n1"}', values: '50000x450'}
      - {series: 'konik_applied_index{job="konik", node="n2"}', values: '20000x450'}
      - {series: 'konik_disk_bytes{job="konik", node="n1"}', values: '100000x450'}
      - {series: 'konik_disk_free_bytes{job="konik", node="n1"}', values: '9000-2x450'}
      - {series: 'konik_checkpoint_behind_seconds{job="konik", node="n1"}', values: '0+60x450'}
      - {series: 'konik_queue_queued_calls{job="konik", node="n1", tenant="default", task_def="pay", queue="default"}', values: '1x450'}
      - {series: 'konik_queue_oldest_call_timestamp_seconds{job="konik", node="n1", tenant="default", task_def="pay", queue="default"}', values: '0x450'}
      - {series: 'konik_status_changes_total{job="konik", node="n1", change="taskattempt_running_to_error"}', values: '0+20x450'}
      - {series: 'konik_status_changes_total{job="konik", node="n1", change="taskattempt_running_to_success"}', values: '0+80x450'}
      - {series: 'konik_certificate_expires_timestamp_seconds{job="konik", node="n1", file="node.pem"}', values: '900000x450'}
      - {series: 'konik_last_backup_timestamp_seconds{job="konik", node="n1"}', values: '-172800x450'}
      - {series: 'konik_defects_total{job="konik", node="n1"}', values: '0+1x450'}
      - {series: 'konik_memory_limit_bytes{job="konik", instance="i1", node="n1"}', values: '1000x450'}
      - {series: 'konik_memory_bytes{job="konik", instance="i1", node="n1"}', values: '950x450'}
      - {series: 'konik_role{job="konik", instance="i1", node="n1"}', values: '2x450'}
      - {series: 'process_open_fds{job="konik", instance="i1"}', values: '90x450'}
      - {series: 'process_max_fds{job="konik", instance="i1"}', values: '100x450'}
      - {series: 'konik_rpcs_total{job="konik", method="RunWf", status="OK"}', values: '0+80x450'}
      - {series: 'konik_rpcs_total{job="konik", method="RunWf", status="RESOURCE_EXHAUSTED"}', values: '0+20x450'}
      - {series: 'konik_machine_version_known{job="konik", node="n1"}', values: '2x450'}
      - {series: 'konik_machine_version_known{job="konik", node="n2"}', values: '1x450'}
      - {series: 'konik_health_nodes_answered{job="konik", node="n1"}', values: '2x450'}
      - {series: 'konik_problem{job="konik", node="n1", kind="disk-low", subject="n1"}', values: '1x450'}
      - {series: 'konik_problem{job="konik", node="n1", kind="certificate-expires", subject="n1"}', values: '1x450'}
      - {series: 'konik_problem{job="konik", node="n1", kind="backup-old"}', values: '1x450'}
      - {series: 'konik_problem{job="konik", node="n1", kind="mixed-versions"}', values: '1x450'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7h
        exp_samples:
          - {labels: '{alertname="KonikLeaderChangesOften"}', value: 1}
          - {labels: '{alertname="KonikDiskSlow"}', value: 1}
          - {labels: '{alertname="KonikCommitsSlow"}', value: 1}
          - {labels: '{alertname="KonikNodeBehind"}', value: 1}
          - {labels: '{alertname="KonikDiskNearlyFull"}', value: 1}
          - {labels: '{alertname="KonikDiskWillBeFull"}', value: 1}
          - {labels: '{alertname="KonikCheckpointLate"}', value: 1}
          - {labels: '{alertname="KonikMemoryNearlyUsed"}', value: 1}
          - {labels: '{alertname="KonikFilesNearlyUsed"}', value: 1}
          - {labels: '{alertname="KonikCallersRefused"}', value: 1}
          - {labels: '{alertname="KonikTasksWait"}', value: 1}
          - {labels: '{alertname="KonikTasksFail"}', value: 1}
          - {labels: '{alertname="KonikCertificateExpires"}', value: 1}
          - {labels: '{alertname="KonikBackupOld"}', value: 1}
          - {labels: '{alertname="KonikDefect"}', value: 1}
          - {labels: '{alertname="KonikUpgradeUnfinished"}', value: 1}

  - name: partitions that are well, with different leaders, members and indexes
    interval: 1m
    input_series:
      - {series: 'konik_partitions{job="konik", node="n1"}', values: '2x30'}
      - {series: 'konik_replica_up{job="konik", node="n1", partition="1"}', values: '1x30'}
      - {series: 'konik_role{job="konik", node="n1", partition="0"}', values: '2x30'}
      - {series: 'konik_role{job="konik", node="n1", partition="1"}', values: '0x30'}
      - {series: 'konik_role{job="konik", node="n2", partition="1"}', values: '2x30'}
      - {series: 'konik_members{job="konik", node="n1", partition="0"}', values: '7x30'}
      - {series: 'konik_members_in_reach{job="konik", node="n1", partition="0"}', values: '7x30'}
      - {series: 'konik_members{job="konik", node="n1", partition="1"}', values: '3x30'}
      - {series: 'konik_members_in_reach{job="konik", node="n1", partition="1"}', values: '3x30'}
      - {series: 'konik_commit_index{job="konik", node="n1", partition="0"}', values: '900000x30'}
      - {series: 'konik_applied_index{job="konik", node="n1", partition="0"}', values: '900000x30'}
      - {series: 'konik_commit_index{job="konik", node="n1", partition="1"}', values: '50x30'}
      - {series: 'konik_applied_index{job="konik", node="n1", partition="1"}', values: '50x30'}
      - {series: 'konik_outbox_messages{job="konik", node="n1", partition="1"}', values: '40x30'}
      - {series: 'konik_definition_updates_waiting{job="konik", node="n1", partition="0"}', values: '0x30'}
      - {series: 'konik_queue_queued_calls{job="konik", node="n1", partition="1", tenant="t", task_def="pay", queue="default"}', values: '5000x30'}
      - {series: 'konik_queue_oldest_call_timestamp_seconds{job="konik", node="n1", partition="1", tenant="t", task_def="pay", queue="default"}', values: '0+60x30'}
      - {series: 'konik_queue_queued_calls{job="konik", node="n2", partition="1", tenant="t", task_def="pay", queue="default"}', values: '5000x30'}
      - {series: 'konik_queue_oldest_call_timestamp_seconds{job="konik", node="n2", partition="1", tenant="t", task_def="pay", queue="default"}', values: '0+60x30'}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 30m
        exp_samples: []

  - name: of three partitions, one has no leader and one has no replica
    interval: 1m
    input_series:
      - {series: 'konik_partitions{job="konik", node="n1"}', values: '3x30'}
      - {series: 'konik_role{job="konik", node="n1", partition="0"}', values: '2x30'}
      - {series: 'konik_role{job="konik", node="n1", partition="1"}', values: '1x30'}
      - {series: 'konik_replica_up{job="konik", node="n1", partition="2"}', values: '0x30'}
      - {series: 'konik_applied_index{job="konik", node="n1", partition="0"}', values: '9x30'}
      - {series: 'konik_applied_index{job="konik", node="n1", partition="1"}', values: '9x30'}
      - {series: 'konik_outbox_messages{job="konik", node="n1", partition="0"}', values: '20000x30'}
      - {series: 'konik_definition_updates_waiting{job="konik", node="n1", partition="0"}', values: '1x30'}
      - {series: 'konik_queue_queued_calls{job="konik", node="n1", partition="0", tenant="t", task_def="pay", queue="default"}', values: '5x30'}
      - {series: 'konik_queue_oldest_call_timestamp_seconds{job="konik", node="n1", partition="0", tenant="t", task_def="pay", queue="default"}', values: '0+60x30'}
      - {series: 'konik_queue_queued_calls{job="konik", node="n1", partition="1", tenant="t", task_def="pay", queue="default"}', values: '5x30'}
      - {series: 'konik_queue_oldest_call_timestamp_seconds{job="konik", node="n1", partition="1", tenant="t", task_def="pay", queue="default"}', values: '0x30'}
      - {series: 'konik_health_nodes_answered{job="konik", node="n1"}', values: '2x30'}
      - {series: 'konik_problem{job="konik", node="n1", kind="partition-unavailable", partition="1", runbook="lost-partition"}', values: '1x30'}
      - {series: 'konik_problem{job="konik", node="n1", kind="replica-down", partition="2", subject="n1"}', values: '1x30'}
    alert_rule_test:
      - {alertname: KonikNoLeader, eval_time: 5m, exp_alerts: [{exp_labels: {job: konik, partition: "1", severity: critical, runbook: lost-partition},
          exp_annotations: {summary: "Partition 1 has no leader among the nodes that report.",
          description: "A majority of the members must run and reach each other. `konik health` names the cause.", runbook: lost-partition}}]}
    promql_expr_test:
      - expr: count by (alertname, partition) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="KonikNoLeader", partition="1"}', value: 1}
          - {labels: '{alertname="KonikReplicaDown", partition="2"}', value: 1}
          - {labels: '{alertname="KonikPartitionDown", partition="2"}', value: 1}
          - {labels: '{alertname="KonikMessagesWait", partition="0"}', value: 1}
          - {labels: '{alertname="KonikDefinitionsWait"}', value: 1}
          - {labels: '{alertname="KonikTasksWait"}', value: 1}

  - name: a gateway is cut off from a partition, and an isolated node takes all others for dead
    interval: 1m
    input_series:
      - {series: 'konik_health_nodes_answered{job="konik", node="n1"}', values: '4x30'}
      - {series: 'konik_problem{job="konik", node="n1", kind="gateway-cut-off", severity="critical", partition="1", subject="n2"}', values: '1x30'}
      - {series: 'konik_problem{job="konik", node="n1", kind="link-down", severity="warning", runbook="unreachable-link", subject="n1,n2"}', values: '1x30'}
      - {series: 'konik_health_nodes_answered{job="konik", node="n5"}', values: '1x30'}
      - {series: 'konik_problem{job="konik", node="n5", kind="partition-unavailable", partition="0"}', values: '1x30'}
    alert_rule_test:
      - {alertname: KonikProblem, eval_time: 10m, exp_alerts: [{
          exp_labels: {job: konik, kind: link-down, severity: warning, runbook: unreachable-link, subject: "n1,n2"},
          exp_annotations: {summary: "link-down: n1,n2.", description: "`konik health` describes the problem.", runbook: unreachable-link}}]}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="KonikGatewayCutOff"}', value: 1}
          - {labels: '{alertname="KonikProblem"}', value: 1}

  - name: a node crashes again and again, and reports nothing while it waits for its restart
    interval: 1m
    input_series:
      - {series: 'konik_health_nodes_answered{job="konik", node="n1"}', values: '3x30'}
      - {series: 'konik_problem{job="konik", node="n1", kind="crash-loop", subject="n2"}', values: '1 stale _x4 1 stale'}
    promql_expr_test:
      - expr: count by (alertname, subject) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="KonikCrashLoop", subject="n2"}', value: 1}]
      - {expr: ALERTS, eval_time: 20m, exp_samples: []}

  - name: incidents count once for each partition, and not on a replica that lags
    interval: 1m
    input_series:
      - {series: 'konik_applied_index{job="konik", node="n1", partition="0"}', values: '9x200'}
      - {series: 'konik_applied_index{job="konik", node="n2", partition="0"}', values: '9x200'}
      - {series: 'konik_applied_index{job="konik", node="n2", partition="1"}', values: '9x200'}
      - {series: 'konik_applied_index{job="konik", node="n3", partition="1"}', values: '5x200'}
      - {series: 'konik_incident_runs{job="konik", node="n1", partition="0", tenant="t", wf_spec="pay", state="held"}', values: '2x200'}
      - {series: 'konik_incident_runs{job="konik", node="n2", partition="0", tenant="t", wf_spec="pay", state="held"}', values: '2x200'}
      - {series: 'konik_incident_runs{job="konik", node="n2", partition="1", tenant="t", wf_spec="pay", state="held"}', values: '3x200'}
      - {series: 'konik_incident_runs{job="konik", node="n3", partition="1", tenant="t", wf_spec="pay", state="held"}', values: '70x200'}
      - {series: 'konik_incident_runs{job="konik", node="n2", partition="1", tenant="t", wf_spec="pay", state="stuck"}', values: '1x200'}
      - {series: 'konik_incident_runs{job="konik", node="n2", partition="1", tenant="t", wf_spec="pay", state="business_error"}', values: '1+1x200'}
      - {series: 'konik_incident_runs{job="konik", node="n2", partition="1", tenant="t", wf_spec="pay", state="retrying"}', values: '1+1x200'}
      - {series: 'konik_incident_runs{job="konik", node="n2", partition="1", tenant="t", wf_spec="old", state="failed"}', values: '4x200'}
      - {series: 'konik_incident_runs{job="konik", node="n2", partition="1", tenant="t", wf_spec="first", state="failed"}', values: '_x100 1x100'}
      - {series: 'konik_incident_runs{job="konik", node="n2", partition="1", tenant="t", wf_spec="more", state="failed"}', values: '4x100 5x100'}
    promql_expr_test:
      - {expr: 'sum(konik:incident_runs{state="held"})', eval_time: 2h, exp_samples: [{labels: '{}', value: 5}]}
      - expr: count by (alertname, wf_spec) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="KonikRunsHeld", wf_spec="pay"}', value: 1}
          - {labels: '{alertname="KonikRunsStuck", wf_spec="pay"}', value: 1}
          - {labels: '{alertname="KonikRunsFail", wf_spec="first"}', value: 1}
          - {labels: '{alertname="KonikRunsFail", wf_spec="more"}', value: 1}
      - expr: count by (alertname, wf_spec) (ALERTS{alertstate="firing"})
        eval_time: 3h
        exp_samples:
          - {labels: '{alertname="KonikRunsHeld", wf_spec="pay"}', value: 1}
          - {labels: '{alertname="KonikRunsStuck", wf_spec="pay"}', value: 1}

  - name: subscriptions fall behind, fill up and drop changes
    interval: 1m
    input_series:
      - {series: 'konik_applied_index{job="konik", node="n1", partition="0"}', values: '9x200'}
      - {series: 'konik_applied_index{job="konik", node="n2", partition="0"}', values: '9x200'}
      - {series: 'konik_applied_index{job="konik", node="n2", partition="1"}', values: '9x200'}
      - {series: 'konik_applied_index{job="konik", node="n3", partition="1"}', values: '5x200'}
      - {series: 'konik_oldest_waiting_change_timestamp_seconds{job="konik", node="n2", partition="1", tenant="t", subscription="read"}', values: '0+60x200'}
      - {series: 'konik_oldest_waiting_change_timestamp_seconds{job="konik", node="n3", partition="1", tenant="t", subscription="read"}', values: '1x200'}
      - {series: 'konik_subscription_fill_ratio{job="konik", node="n2", partition="1", tenant="t", subscription="read"}', values: '0.1x200'}
      - {series: 'konik_subscription_gap{job="konik", node="n2", partition="1", tenant="t", subscription="read"}', values: '0x200'}
      - {series: 'konik_last_dropped_change_timestamp_seconds{job="konik", node="n2", partition="1", tenant="t", subscription="read"}', values: '0x200'}
      - {series: 'konik_oldest_waiting_change_timestamp_seconds{job="konik", node="n2", partition="1", tenant="t", subscription="unread"}', values: '1x200'}
      - {series: 'konik_subscription_fill_ratio{job="konik", node="n2", partition="1", tenant="t", subscription="unread"}', values: '0.99x200'}
      - {series: 'konik_subscription_gap{job="konik", node="n2", partition="1", tenant="t", subscription="unread"}', values: '1x200'}
      - {series: 'konik_last_dropped_change_timestamp_seconds{job="konik", node="n2", partition="1", tenant="t", subscription="acknowledged"}', values: '0x100 60x100'}
      - {series: 'konik_last_dropped_change_timestamp_seconds{job="konik", node="n2", partition="1", tenant="t", subscription="new"}', values: '_x100 6000x100'}
    promql_expr_test:
      - expr: count by (alertname, subscription) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="KonikSubscriptionBehind", subscription="unread"}', value: 1}
          - {labels: '{alertname="KonikSubscriptionNearlyFull", subscription="unread"}', value: 1}
          - {labels: '{alertname="KonikSubscriptionGap", subscription="unread"}', value: 1}
          - {labels: '{alertname="KonikSubscriptionGap", subscription="acknowledged"}', value: 1}
          - {labels: '{alertname="KonikSubscriptionGap", subscription="new"}', value: 1}
      - expr: count by (alertname, subscription) (ALERTS{alertstate="firing"})
        eval_time: 3h
        exp_samples:
          - {labels: '{alertname="KonikSubscriptionBehind", subscription="unread"}', value: 1}
          - {labels: '{alertname="KonikSubscriptionNearlyFull", subscription="unread"}', value: 1}
          - {labels: '{alertname="KonikSubscriptionGap", subscription="unread"}', value: 1}

  - name: one limit's queue moves, and another's does not
    interval: 1m
    input_series:
      - {series: 'konik_applied_index{job="konik", node="n1", partition="0"}', values: '9x200'}
      - {series: 'konik_applied_index{job="konik", node="n2", partition="0"}', values: '9x200'}
      - {series: 'konik_applied_index{job="konik", node="n2", partition="1"}', values: '9x200'}
      - {series: 'konik_applied_index{job="konik", node="n3", partition="1"}', values: '5x200'}
      - {series: 'konik_oldest_limit_waiter_timestamp_seconds{job="konik", node="n2", partition="1", tenant="t", limit="moves"}', values: '0+60x200'}
      - {series: 'konik_oldest_limit_waiter_timestamp_seconds{job="konik", node="n2", partition="1", tenant="t", limit="blocked"}', values: '1x200'}
    promql_expr_test:
      - expr: count by (alertname, limit) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="KonikLimitBacklog", limit="blocked"}', value: 1}

  - name: one partition does not finish counting its backlogs
    interval: 1m
    input_series:
      - {series: 'konik_applied_index{job="konik", node="n1", partition="0"}', values: '9x200'}
      - {series: 'konik_applied_index{job="konik", node="n2", partition="0"}', values: '9x200'}
      - {series: 'konik_applied_index{job="konik", node="n2", partition="1"}', values: '9x200'}
      - {series: 'konik_applied_index{job="konik", node="n3", partition="1"}', values: '5x200'}
      - {series: 'konik_backlogs_counted_timestamp_seconds{job="konik", node="n1", partition="0"}', values: '0+60x200'}
      - {series: 'konik_backlogs_counted_timestamp_seconds{job="konik", node="n2", partition="0"}', values: '0+60x200'}
      - {series: 'konik_backlogs_counted_timestamp_seconds{job="konik", node="n2", partition="1"}', values: '0x200'}
    promql_expr_test:
      - expr: count by (alertname, partition) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="KonikBacklogMetricsOld", partition="1"}', value: 1}

  - name: one old call is enough, unless its queue is paused or it waits for a limit
    interval: 1m
    input_series:
      - {series: 'konik_applied_index{job="konik", node="n1"}', values: '9x12'}
      - {series: 'konik_queue_queued_calls{job="konik", node="n1", queue="mial"}', values: '1x12'}
      - {series: 'konik_queue_paused{job="konik", node="n1", queue="mial"}', values: '0x12'}
      - {series: 'konik_queue_oldest_call_timestamp_seconds{job="konik", node="n1", queue="mial"}', values: '0x12'}
      - {series: 'konik_queue_queued_calls{job="konik", node="n1", queue="paused"}', values: '1x12'}
      - {series: 'konik_queue_paused{job="konik", node="n1", queue="paused"}', values: '1x12'}
      - {series: 'konik_queue_oldest_call_timestamp_seconds{job="konik", node="n1", queue="paused"}', values: '0x12'}
      - {series: 'konik_queue_queued_calls{job="konik", node="n1", queue="limited"}', values: '0x12'}
      - {series: 'konik_queue_paused{job="konik", node="n1", queue="limited"}', values: '0x12'}
      - {series: 'konik_queue_oldest_call_timestamp_seconds{job="konik", node="n1", queue="limited"}', values: '0x12'}
    promql_expr_test:
      - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="KonikTasksWait", queue="mial"}', value: 1}

  - name: a replica that is cut off reports queues that have drained
    interval: 1m
    input_series:
      - {series: 'konik_applied_index{job="konik", node="n1"}', values: '9x15'}
      - {series: 'konik_applied_index{job="konik", node="n2"}', values: '5x15'}
      - {series: 'konik_queue_queued_calls{job="konik", node="n2", tenant="t", task_def="pay", queue="default"}', values: '5000x15'}
      - {series: 'konik_queue_oldest_call_timestamp_seconds{job="konik", node="n2", tenant="t", task_def="pay", queue="default"}', values: '0x15'}
      - {series: 'konik_outbox_messages{job="konik", node="n2"}', values: '20000x15'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: []

  - name: the latest replicas have not counted yet
    interval: 1m
    input_series:
      - {series: 'konik_applied_index{job="konik", node="n1"}', values: '9x5'}
      - {series: 'konik_applied_index{job="konik", node="n2"}', values: '8x5'}
      - {series: 'konik_applied_index{job="konik", node="n3"}', values: '7x5'}
      - {series: 'konik_backlogs_counted_timestamp_seconds{job="konik", node="n2"}', values: '0x5'}
      - {series: 'konik_backlogs_counted_timestamp_seconds{job="konik", node="n3"}', values: '1+60x5'}
      - {series: 'konik_incident_runs{job="konik", node="n3", tenant="t", wf_spec="pay", state="held"}', values: '2x5'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="KonikRunsHeld"}', value: 1}]

  - name: each destination of backups has its own alert
    interval: 1m
    input_series:
      - {series: 'konik_health_nodes_answered{job="konik", node="n1"}', values: '1x70'}
      - {series: 'konik_problem{job="konik", node="n1", kind="backup-old", subject="/a"}', values: '1x70'}
      - {series: 'konik_problem{job="konik", node="n1", kind="backup-blocked", subject="/b"}', values: '1x70'}
      - {series: 'konik_problem{job="konik", node="n1", kind="backup-unverified", subject="/c"}', values: '1x70'}
    promql_expr_test:
      - expr: count by (alertname, subject) (ALERTS{alertstate="firing"})
        eval_time: 1h5m
        exp_samples:
          - {labels: '{alertname="KonikBackupOld", subject="/a"}', value: 1}
          - {labels: '{alertname="KonikProblem", subject="/b"}', value: 1}
          - {labels: '{alertname="KonikProblem", subject="/c"}', value: 1}

  - name: all failed runs are rescued, and fail again
    interval: 1m
    input_series:
      - {series: 'konik_applied_index{job="konik", node="n1"}', values: '9x80'}
      - {series: 'konik_backlogs_counted_timestamp_seconds{job="konik", node="n1"}', values: '1+60x80'}
      - {series: 'konik_incident_runs{job="konik", node="n1", tenant="t", wf_spec="pay", state="failed"}', values: '4x65 stale _ 4x15'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1h20m
        exp_samples: [{labels: '{alertname="KonikRunsFail"}', value: 1}]

  - name: old failures are missing from one scrape
    interval: 1m
    input_series:
      - {series: 'konik_partitions{job="konik", node="n2"}', values: '2x80'}
      - {series: 'konik_applied_index{job="konik", node="n1", partition="0"}', values: '9x65 stale 9x15'}
      - {series: 'konik_backlogs_counted_timestamp_seconds{job="konik", node="n1", partition="0"}', values: '1+60x65 stale 4000+60x15'}
      - {series: 'konik_incident_runs{job="konik", node="n1", partition="0", tenant="t", wf_spec="pay", state="failed"}', values: '4x65 stale 4x15'}
      - {series: 'konik_applied_index{job="konik", node="n2", partition="1"}', values: '9x80'}
      - {series: 'konik_backlogs_counted_timestamp_seconds{job="konik", node="n2", partition="1"}', values: '1+60x80'}
      - {series: 'konik_incident_runs{job="konik", node="n2", partition="1", tenant="t", wf_spec="pay", state="failed"}', values: '4x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1h20m
        exp_samples: []

  - name: a restore raises the term by a million, and a new node learns it
    interval: 1m
    input_series:
      - {series: 'konik_term{job="konik", node="n1"}', values: '7x5 1000007 1000008x10'}
      - {series: 'konik_term{job="konik", node="n2"}', values: '0x6 1000008x10'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 10m, exp_samples: []}

  - name: a workflow near a limit raises one alert for all replicas
    interval: 1m
    input_series:
      - {series: 'konik_workflow_usage_ratio{job="konik", node="n1", tenant="t", wf_spec="report", resource="fuel"}', values: '0.75x2'}
      - {series: 'konik_workflow_usage_ratio{job="konik", node="n2", tenant="t", wf_spec="report", resource="fuel"}', values: '0.6x2'}
    alert_rule_test:
      - {alertname: KonikWorkflowNearLimit, eval_time: 1m, exp_alerts: [{exp_labels: {job: konik, severity: warning, tenant: t, wf_spec: report, resource: fuel}, exp_annotations: {
          summary: "A run of report of tenant t has used 75% of the fuel limit.",
          description: "Its runs will fail if their data keeps growing.", runbook: workflow-near-limit}}]}

  - name: an object store fails on one node, for some requests, or only once
    interval: 1m
    input_series:
      - {series: 'konik_health_nodes_answered{job="dead", node="n1"}', values: '1x20'}
      - {series: 'konik_problem{job="dead", node="n1", kind="object-store-failing", subject="n2"}', values: '1x20'}
      - {series: 'konik_object_store_requests_total{job="dead", operation="write", outcome="error"}', values: '0+9x20'}
      - {series: 'konik_object_store_requests_total{job="flaky", operation="write", outcome="error"}', values: '0+2x20'}
      - {series: 'konik_object_store_requests_total{job="flaky", operation="write", outcome="success"}', values: '0+8x20'}
      - {series: 'konik_object_store_requests_total{job="well", operation="read", outcome="error"}', values: '0x8 1x11'}
      - {series: 'konik_object_store_requests_total{job="well", operation="read", outcome="success"}', values: '0+8x20'}
    alert_rule_test:
      - {alertname: KonikProblem, eval_time: 12m}
      - {alertname: KonikObjectStoreFails, eval_time: 12m, exp_alerts: [
          {exp_labels: {job: dead, severity: warning, subject: n2}, exp_annotations: {summary: "The object store of n2 fails.",
          description: "Callers cannot upload or download files. The nodes' logs have the cause.", runbook: object-store}},
          {exp_labels: {job: flaky, severity: warning}, exp_annotations: {summary: "The object store of cluster flaky fails.",
          description: "Callers cannot upload or download files. The nodes' logs have the cause.", runbook: object-store}}]}

  - name: alerts name the failing task, the refused method, the caller and the partition
    interval: 1m
    input_series:
      - {series: 'konik_status_changes_total{job="konik", node="n1", change="taskattempt_running_to_error"}', values: '0+31x20'}
      - {series: 'konik_status_changes_total{job="konik", node="n1", change="taskattempt_running_to_success"}', values: '0+109x20'}
      - {series: 'konik_failing_task_attempts_total{job="konik", node="n1", tenant="t", task_def="pay", outcome="error"}', values: '0+30x20'}
      - {series: 'konik_failing_task_attempts_total{job="konik", node="n1", tenant="t", task_def="pay", outcome="success"}', values: '0+10x20'}
      - {series: 'konik_failing_task_attempts_total{job="konik", node="n1", tenant="t", task_def="mail", outcome="error"}', values: '0+1x20'}
      - {series: 'konik_failing_task_attempts_total{job="konik", node="n1", tenant="t", task_def="mail", outcome="success"}', values: '0+99x20'}
      - {series: 'konik_rpcs_total{job="konik", method="GetWfRun", status="OK"}', values: '0+80x20'}
      - {series: 'konik_rpcs_total{job="konik", method="RunWf", status="RESOURCE_EXHAUSTED"}', values: '0+20x20'}
      - {series: 'konik_partitions{job="konik", node="n1"}', values: '2x20'}
      - {series: 'konik_role{job="konik", node="n1", partition="0"}', values: '2x20'}
      - {series: 'konik_health_nodes_answered{job="konik", node="n1"}', values: '1x20'}
      - {series: 'konik_problem{job="konik", node="n1", kind="partition-unavailable", partition="1"}', values: '1x20'}
      - {series: 'konik_problem{job="konik", node="n1", kind="caller-certificate-expires", subject="billing"}', values: '1x20'}
    alert_rule_test:
      - {alertname: KonikTasksFail, eval_time: 15m, exp_alerts: [{exp_labels: {job: konik, severity: warning, tenant: t, task_def: pay}, exp_annotations: {
          summary: "75% of the attempts of pay of tenant t fail.",
          description: "They raise errors or time out. `konik incidents list` shows the errors.", runbook: failing-tasks}}]}
    promql_expr_test:
      - expr: count by (alertname, method, subject, partition) (ALERTS{alertstate="firing", alertname!~"KonikTasksFail|KonikNoLeader"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="KonikCallersRefused", method="RunWf"}', value: 1}
          - {labels: '{alertname="KonikCallerCertificateExpires", subject="billing"}', value: 1}
          - {labels: '{alertname="KonikPartitionDown", partition="1"}', value: 1}
