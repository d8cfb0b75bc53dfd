# Alert rules for Prometheus. Clusters are told apart by the labels `namespace` and `job` of their targets.
# The label `partition` exists only in a cluster with several. Each partition has its own leader, log and queues.
# The rules that read `konik:problem` report the list of `konik health`. The others watch trends and workloads.
# tests/operations/alerts_test.yaml shows for each of them when it fires.
groups:
  - name: konik
    rules:
      # The other rules need a node that reports. This one finds clusters that reported within the last day, and also
      # those whose job is called `konik` or has the chart's name and whose targets are all down.
      - alert: KonikClusterDown
        expr: >-
          (group by (namespace, job) (last_over_time(konik_role[1d]))
          or max by (namespace, job) (up{job=~"konik|.*konik.*-nodes"}) == 0)
          unless on (namespace, job) konik_role
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No node of cluster {{ $labels.job }} reports metrics.
          description: All nodes are down, or Prometheus cannot reach them. Check the nodes and their logs.
          runbook: unreachable-node
      - alert: KonikNoLeader
        expr: max by (namespace, job, partition, runbook) (konik:problem{kind="partition-unavailable"})
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.partition }}Partition {{ . }}{{ else }}Cluster {{ $labels.job }}{{ end }} has no leader among the nodes that report."
          description: A majority of the members must run and reach each other. `konik health` names the cause.
          runbook: "{{ $labels.runbook }}"
      - alert: KonikGatewayCutOff
        expr: max by (namespace, job, subject) (konik:problem{kind="gateway-cut-off"})
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.subject }} cannot reach some partitions, so calls through it fail."
          description: Other nodes reach them. `konik health` names the links that are down.
          runbook: unreachable-link
      - alert: KonikNoMajority
        expr: >-
          max by (namespace, job, partition) (konik_members_in_reach) * 2
          <= max by (namespace, job, partition) (konik_members)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No node of cluster {{ $labels.job }} reaches a majority of the members{{ with $labels.partition }} (partition {{ . }}){{ end }}, so no leader can be elected."
          description: Bring back enough machines with their disks. Only if the disks are lost, recover or restore.
          runbook: unreachable-node
      - alert: KonikMemberMissing
        expr: max by (namespace, job, subject) (konik:problem{kind="node-down"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.subject }} does not answer."
          description: The cluster keeps serving while a majority is up. Bring the node back, or replace it.
          runbook: unreachable-node
      - alert: KonikReplicaDown
        expr: max by (namespace, job, subject, partition) (konik:problem{kind="replica-down"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The process of partition {{ or $labels.partition "0" }} on {{ $labels.subject }} does not answer.
          description: The node restarts a process that has ended, and logs why. Other nodes serve the partition meanwhile.
          runbook: lost-replica
      # A node reports its crashes only while it runs, so the rule bridges the time between its starts.
      - alert: KonikCrashLoop
        expr: max by (namespace, job, subject, partition) (max_over_time(konik:problem{kind="crash-loop"}[10m]))
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.subject }} keeps crashing{{ with $labels.partition }} (partition {{ . }}){{ end }}."
          description: It has crashed at least three times within 20 minutes. Read its log, and check its memory.
          runbook: crash-loop
      - alert: KonikPartitionDown
        expr: >-
          (max by (namespace, job, partition) (konik:problem{partition!=""})
          and on (namespace, job) konik_partitions > 1 unless on (namespace, job, partition) konik_role)
          or on (namespace, job) max by (namespace, job) (konik_partitions)
          - count by (namespace, job) (group by (namespace, job, partition) (konik_role)) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Cluster {{ $labels.job }} has no running replica of {{ with $labels.partition }}partition {{ . }}{{ else }}{{ $value }} of its partitions{{ end }}."
          description: Their runs wait, and searches fail. `konik status` shows which nodes hold them.
          runbook: unreachable-node
      - alert: KonikMessagesWait
        expr: >-
          max by (namespace, job, partition)
          (konik_outbox_messages and on (namespace, job, partition, node) konik:latest_replica) > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} messages of partition {{ $labels.partition }} of cluster {{ $labels.job }} wait for other partitions."
          description: Events and scheduled runs arrive late. At 100,000 messages the partition refuses new work.
          runbook: stuck-messages
      - alert: KonikDefinitionsWait
        expr: min by (namespace, job) (konik_definition_updates_waiting{partition="0"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A partition of cluster {{ $labels.job }} lacks the latest definitions.
          description: Changes of definitions and permissions are not answered until every partition has them.
          runbook: stuck-messages
      # The size of a step means nothing: a restore adds a million to the term, and a new node starts at 0.
      - alert: KonikLeaderChangesOften
        expr: max by (namespace, job, partition) (changes(konik_term[15m])) > 5
        labels: {severity: warning}
        annotations:
          summary: "Cluster {{ $labels.job }} has had at least {{ $value }} elections within 15 minutes{{ with $labels.partition }} (partition {{ . }}){{ end }}."
          description: The leader is too slow to answer the others within 0.3 s. Look at its processor, disk and network.
          runbook: slow-cluster
      - alert: KonikDiskSlow
        expr: histogram_quantile(0.99, sum by (namespace, job, node, le) (rate(konik_sync_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} takes {{ $value | humanizeDuration }} to sync its log (p99)."
          description: Every command waits for the disks of a majority. Give this node a disk of its own, or a faster one.
          runbook: slow-cluster
      - alert: KonikCommitsSlow
        expr: histogram_quantile(0.99, sum by (namespace, job, partition, le) (rate(konik_commit_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Commands of cluster {{ $labels.job }} take {{ $value | humanizeDuration }} until they are applied (p99){{ with $labels.partition }} (partition {{ . }}){{ end }}."
          description: The leader is overloaded, or a majority of the disks is slow.
          runbook: slow-cluster
      - alert: KonikNodeBehind
        expr: >-
          max by (namespace, job, partition) (konik_commit_index)
          - on (namespace, job, partition) group_right konik_applied_index > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} is {{ $value }} entries behind{{ with $labels.partition }} (partition {{ . }}){{ end }}."
          description: It answers no queries until it has caught up, and cannot take over. Look at its log and its disk.
          runbook: slow-cluster
      - alert: KonikDiskNearlyFull
        expr: max by (namespace, job, subject) (konik:problem{kind=~"disk-full|disk-low"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.subject }} is full, or less than a tenth of it is free.
          description: A node with a full disk stops replicating until space is freed.
          runbook: full-disk
      - alert: KonikDiskWillBeFull
        expr: >-
          min without (partition)
          (predict_linear(konik_disk_free_bytes[6h], 4 * 86400) < 0 and konik_disk_free_bytes / konik_disk_bytes < 0.5)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.node }} will be full within four days.
          description: Delete WfRuns that nobody needs, give their WfSpecs a retention policy, or enlarge the disks.
          runbook: full-disk
      - alert: KonikCheckpointLate
        expr: konik_checkpoint_behind_seconds > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The last checkpoint of {{ $labels.node }} is {{ $value | humanizeDuration }} old{{ with $labels.partition }} (partition {{ . }}){{ end }}."
          description: The log grows, and a restart will take longer. The node's log says why none can be written.
          runbook: late-checkpoint
      - alert: KonikMemoryNearlyUsed
        expr: konik_memory_bytes / konik_memory_limit_bytes > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} uses {{ $value | humanizePercentage }} of its memory{{ with $labels.partition }} (partition {{ . }}){{ end }}."
          description: Give the node more memory, or reduce the number of concurrent calls.
          runbook: low-memory
      - alert: KonikFilesNearlyUsed
        expr: process_open_fds / process_max_fds > 0.8 and on (namespace, job, instance) konik_role
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors."
          description: Each connection takes one. Further ones will be refused; raise LimitNOFILE, or add nodes.
          runbook: too-many-connections
      - alert: KonikCallersRefused
        expr: >-
          sum by (namespace, job, method) (rate(konik_rpcs_total{status="RESOURCE_EXHAUSTED"}[5m]))
          / sum by (namespace, job, method) (rate(konik_rpcs_total[5m])) > 0.05
          and on (namespace, job) sum by (namespace, job) (rate(konik_rpcs_total{status="RESOURCE_EXHAUSTED"}[5m]))
          / sum by (namespace, job) (rate(konik_rpcs_total[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls of {{ $labels.method }} are refused with RESOURCE_EXHAUSTED."
          description: The error message says whether a quota, a full disk or a node's capacity is the cause.
          runbook: refused-calls
      # A store that fails only some requests passes the nodes' probes, so the share of errors counts too.
      - alert: KonikObjectStoreFails
        expr: >-
          max by (namespace, job, subject) (konik:problem{kind="object-store-failing"})
          or on (namespace, job) (sum by (namespace, job) (rate(konik_object_store_requests_total{outcome="error"}[5m]))
          / sum by (namespace, job) (rate(konik_object_store_requests_total[5m])) > 0.1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The object store of {{ with $labels.subject }}{{ . }}{{ else }}cluster {{ $labels.job }}{{ end }} fails."
          description: Callers cannot upload or download files. The nodes' logs have the cause.
          runbook: object-store
      - alert: KonikTasksWait
        expr: >-
          time() - min by (namespace, job, tenant, task_def, queue)
          (konik_queue_oldest_call_timestamp_seconds and konik_queue_queued_calls > 0 unless konik_queue_paused == 1
          and on (namespace, job, partition, node) konik:latest_replica) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A call of {{ $labels.task_def }} has waited {{ $value | humanizeDuration }} in the queue {{ $labels.queue }} of tenant {{ $labels.tenant }}."
          description: "The queue has too few workers, or none. `konik queue` shows which."
          runbook: queue-backlog
      # Nodes count only the 100 tasks with the latest errors. If none of those stands out, the alert names the cluster.
      - alert: KonikTasksFail
        expr: >-
          (sum without (outcome) (konik:failing_task_attempts{outcome="error"}) / sum without (outcome) (konik:failing_task_attempts) > 0.1
          and on (namespace, job) konik:failed_attempts_ratio > 0.1)
          or on (namespace, job) konik:failed_attempts_ratio > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the attempts {{ with $labels.task_def }}of {{ . }} of tenant {{ $labels.tenant }}{{ else }}in cluster {{ $labels.job }}{{ end }} fail."
          description: They raise errors or time out. `konik incidents list` shows the errors.
          runbook: failing-tasks
      - alert: KonikWorkflowNearLimit
        expr: max by (namespace, job, tenant, wf_spec, resource) (konik_workflow_usage_ratio) > 0.5
        labels: {severity: warning}
        annotations:
          summary: "A run of {{ $labels.wf_spec }} of tenant {{ $labels.tenant }} has used {{ $value | humanizePercentage }} of the {{ $labels.resource }} limit."
          description: Its runs will fail if their data keeps growing.
          runbook: workflow-near-limit
      - alert: KonikLimitBacklog
        expr: >-
          time() - min by (namespace, job, tenant, limit)
          (konik_oldest_limit_waiter_timestamp_seconds and on (namespace, job, partition, node) konik:latest_replica) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A call or block has waited {{ $value | humanizeDuration }} for the limit {{ $labels.limit }} of tenant {{ $labels.tenant }}."
          description: "More workers do not help. `konik limit show` lists the holders."
          runbook: limit-backlog
      - alert: KonikSubscriptionBehind
        expr: >-
          time() - min by (namespace, job, tenant, subscription)
          (konik_oldest_waiting_change_timestamp_seconds and on (namespace, job, partition, node) konik:latest_replica) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The subscription {{ $labels.subscription }} of tenant {{ $labels.tenant }} is {{ $value | humanizeDuration }} behind."
          description: "Its reader is down or too slow, or does not acknowledge."
          runbook: subscription-backlog
      - alert: KonikSubscriptionNearlyFull
        expr: >-
          max by (namespace, job, tenant, subscription)
          (konik_subscription_fill_ratio and on (namespace, job, partition, node) konik:latest_replica) > 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The subscription {{ $labels.subscription }} of tenant {{ $labels.tenant }} is {{ $value | humanizePercentage }} full."
          description: "A full subscription drops its oldest changes."
          runbook: subscription-backlog
      # A slow reader can acknowledge each gap before the next scrape, so the drops of the last hour count too.
      - alert: KonikSubscriptionGap
        expr: >-
          group by (namespace, job, tenant, subscription) ((konik_subscription_gap == 1
          or delta(konik_last_dropped_change_timestamp_seconds[1h]) > 0
          or time() - (konik_last_dropped_change_timestamp_seconds > 0) < 3600)
          and on (namespace, job, partition, node) konik:latest_replica)
        labels: {severity: critical}
        annotations:
          summary: "The subscription {{ $labels.subscription }} of tenant {{ $labels.tenant }} has dropped changes."
          description: "Its reader will never get them. Bring the destination up to date from searches."
          runbook: subscription-gap
      # A failed run stays in its incident until it is rescued or deleted, so only a rise fires.
      - alert: KonikRunsFail
        expr: >-
          konik:incident_runs{state="failed"}
          unless (konik:incident_runs <= min_over_time(konik:failed_runs[1h]) and konik:incident_runs offset 1h)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} runs of {{ $labels.wf_spec }} of tenant {{ $labels.tenant }} have failed, some within the last hour."
          description: "`konik incidents list` groups them by step and error."
          runbook: incidents
      - alert: KonikRunsStuck
        expr: >-
          konik:incident_runs{state="stuck"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} runs of {{ $labels.wf_spec }} of tenant {{ $labels.tenant }} are stuck."
          description: "They cannot continue by themselves. `konik incidents list` says what they wait for."
          runbook: incidents
      - alert: KonikRunsHeld
        expr: >-
          konik:incident_runs{state="held"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} runs of {{ $labels.wf_spec }} of tenant {{ $labels.tenant }} hold a failure."
          description: "They fail and compensate unless they are rescued before their hold ends."
          runbook: held-runs
      - alert: KonikBacklogMetricsOld
        expr: >-
          max by (namespace, job, partition)
          (time() - konik_backlogs_counted_timestamp_seconds and on (namespace, job, partition, node) konik:latest_replica) > 600
        for: 10m
        labels: {severity: info}
        annotations:
          summary: "The metrics of backlogs and incidents of cluster {{ $labels.job }} are out of date{{ with $labels.partition }} (partition {{ . }}){{ end }}."
          description: "Counting them takes many scrapes, so their alerts are late. Scrape more often."
          runbook: slow-cluster
      - alert: KonikCertificateExpires
        expr: max by (namespace, job, subject) (konik:problem{kind="certificate-expires"})
        labels: {severity: warning}
        annotations:
          summary: A certificate of {{ $labels.subject }} expires within 14 days.
          description: "`konik health` names the file. Nodes reload it without a restart."
          runbook: expired-certificate
      - alert: KonikCallerCertificateExpires
        expr: max by (namespace, job, subject) (konik:problem{kind="caller-certificate-expires"})
        labels: {severity: warning}
        annotations:
          summary: The certificate of the caller {{ $labels.subject }} expires soon, or has expired.
          description: "`konik health` says when. From then on, the caller cannot connect."
          runbook: caller-certificate
      - alert: KonikBackupOld
        expr: max by (namespace, job, subject) (konik:problem{kind="backup-old"})
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "No recent backup {{ with $labels.subject }}in {{ . }}{{ else }}of cluster {{ $labels.job }}{{ end }}."
          description: Replication does not protect against a mistake that reaches all replicas.
          runbook: backup
      - alert: KonikDefect
        expr: max by (namespace, job) (increase(konik_defects_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: A command of cluster {{ $labels.job }} has failed with an internal error.
          description: It was answered with INTERNAL, and other commands are not affected. The nodes' logs have the trace; please report it.
          runbook: poisoned-command
      - alert: KonikUpgradeUnfinished
        expr: max by (namespace, job) (konik:problem{kind="mixed-versions"})
        for: 1h
        labels: {severity: info}
        annotations:
          summary: Some nodes of cluster {{ $labels.job }} have an earlier release than others.
          description: The new release's behaviour becomes active when all nodes run it.
          runbook: upgrade
      # Every problem that has no alert of its own, also the kinds that a later release adds.
      - alert: KonikProblem
        expr: >-
          konik:problem{kind!~"partition-unavailable|gateway-cut-off|node-down|replica-down|disk-full|disk-low",
          kind!~"crash-loop|certificate-expires|caller-certificate-expires|backup-old|mixed-versions",
          kind!~"object-store-failing"}
        for: 2m
        annotations:
          summary: "{{ $labels.kind }}{{ with $labels.subject }}: {{ . }}{{ else }} in cluster {{ $labels.job }}{{ end }}{{ with $labels.partition }} (partition {{ . }}){{ end }}."
          description: "`konik health` describes the problem."
          runbook: "{{ $labels.runbook }}"
  - name: konik-problems
    rules:
      # The list of `konik health`. A node that is cut off takes all others for dead, so only the nodes with the most
      # answers count.
      - record: konik:problem
        expr: >-
          max by (namespace, job, kind, severity, runbook, subject, partition) (konik_problem and on (namespace, job, node)
          (konik_health_nodes_answered == on (namespace, job) group_left max by (namespace, job) (konik_health_nodes_answered)))
  - name: konik-attempts
    rules:
      - record: konik:failed_attempts_ratio
        expr: >-
          sum without (partition) (max by (namespace, job, partition)
          (rate(konik_status_changes_total{change="taskattempt_running_to_error"}[10m])))
          / sum without (partition) (max by (namespace, job, partition) (sum by (namespace, job, partition, node)
          (rate(konik_status_changes_total{change=~"taskattempt_running_to_.*"}[10m]))))
      - record: konik:failing_task_attempts
        expr: >-
          sum without (partition)
          (max by (namespace, job, partition, tenant, task_def, outcome) (rate(konik_failing_task_attempts_total[10m])))
  - name: konik-backlogs
    rules:
      # Every replica reports its partition's backlogs, and one that is cut off reports old ones.
      # One that has just started has no count and is the last choice.
      - record: konik:latest_replica
        expr: >-
          topk by (namespace, job, partition)
          (1, konik_applied_index and on (namespace, job, partition, node) konik_backlogs_counted_timestamp_seconds > 0)
          or on (namespace, job, partition) topk by (namespace, job, partition) (1, konik_applied_index)
      - record: konik:incident_runs
        expr: >-
          sum by (namespace, job, tenant, wf_spec, state)
          (konik_incident_runs and on (namespace, job, partition, node) konik:latest_replica)
      - record: konik:counted_partitions
        expr: >-
          count by (namespace, job)
          (konik:latest_replica unless on (namespace, job, partition, node) konik_backlogs_counted_timestamp_seconds == 0)
      # The baseline of KonikRunsFail. It is 0 once all runs are rescued, and absent while a partition's count is missing.
      - record: konik:failed_runs
        expr: >-
          (konik:incident_runs{state="failed"} or 0 * max_over_time(konik:incident_runs{state="failed"}[1h]))
          and on (namespace, job) konik:counted_partitions
          unless on (namespace, job) konik:counted_partitions < max by (namespace, job) (konik_partitions)
