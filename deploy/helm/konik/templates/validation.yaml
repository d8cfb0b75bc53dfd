{{- /* Refuses values that would install and then fail. It renders no objects. */}}
{{- $name := include "konik.fullname" . }}

{{- if or .Values.backup.schedule .Values.backup.continuous .Values.backup.verifySchedule .Values.restore.name }}
{{- $path := trimPrefix "file://" .Values.backup.place }}
{{- if not (contains "://" $path) }}
{{- if not .Values.backup.volume }}
{{- fail (printf "backup.place is the path %s, but backup.volume is empty. Set backup.volume, or set backup.place to a bucket such as s3://BUCKET/PREFIX" $path) }}
{{- end }}
{{- if not (hasPrefix "/backups/" (printf "%s/" (clean $path))) }}
{{- fail (printf "backup.place is %s, but backup.volume is mounted at /backups. Use /backups or a directory below it" $path) }}
{{- end }}
{{- end }}
{{- end }}

{{- if and .Values.backup.requireEncryption (not .Values.backup.encryptTo) }}
{{- fail "backup.requireEncryption is set, but backup.encryptTo has no key" }}
{{- end }}
{{- if and .Values.backup.verifySchedule .Values.backup.encryptTo (not .Values.backup.keySecret) }}
{{- fail "backup.verifySchedule needs the private key of backup.encryptTo. Set backup.keySecret, or remove the schedule and run `konik backups verify` where the key is" }}
{{- end }}

{{- /* The pods check this too, for tools that cannot look anything up. */}}
{{- if and .Values.restore.name (not (include "konik.liveRestore" .)) }}
{{- range splitList "," (include "konik.pods" .) }}
{{- $claim := lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s" .) }}
{{- if dig "metadata" "labels" "app.kubernetes.io/instance" "" $claim }}
{{- fail (printf "restore.name is set, but the volume data-%s already belongs to a node, and a restore never overwrites data. To keep that data, remove restore.name. To replace it, uninstall the release and delete its PersistentVolumeClaims first" .) }}
{{- end }}
{{- end }}
{{- end }}

{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if and .Values.restore.name (dig "status" "readyReplicas" 0 $live) }}
{{- if ne .Values.restore.name (include "konik.liveRestore" .) }}
{{- fail "restore.name names another backup than the running cluster was restored from. Remove restore.name, or restore into a new release" }}
{{- end }}
{{- if gt (int .Values.replicaCount) (int $live.spec.replicas) }}
{{- fail "Remove restore.name before you raise replicaCount: new nodes have to join the cluster, not restore the backup" }}
{{- end }}
{{- end }}

{{- $advertised := .Values.clients.advertisedAddresses | default list }}
{{- if and (gt (len $advertised) 1) (lt (len $advertised) (int .Values.replicaCount)) }}
{{- fail (printf "clients.advertisedAddresses has %d entries for %d nodes. Give one for each node, or a single one for all" (len $advertised) (int .Values.replicaCount)) }}
{{- end }}

{{- range include "konik.listenerPorts" . | fromJsonArray }}
{{- if has (int .) (list 2011 1822 (int $.Values.clients.service.port)) }}
{{- fail (printf "settings.listeners uses port %d, which the chart needs for the nodes, the metrics or clients.service.port. Choose another port" (int .)) }}
{{- end }}
{{- end }}

{{- $partitions := int .Values.partitions }}
{{- if gt $partitions 1 }}
{{- range include "konik.listenerPorts" . | fromJsonArray }}
{{- if has . (include "konik.peerPorts" $partitions | fromJsonArray) }}
{{- fail (printf "settings.listeners uses port %d, which a partition needs: they use 2011, 2021, 2031 and so on. Choose another port" (int .)) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* With several partitions: the gateway, partition 0, and the node's share of the other partitions' replicas. */}}
{{- $nodes := int .Values.replicaCount }}
{{- $processes := divf (mul (sub $partitions 1) (min (.Values.partitionReplicas | default 3) $nodes)) $nodes | ceil | add 2 }}
{{- if le $partitions 1 }}{{ $processes = 1 }}{{ end }}
{{- $limit := dig "limits" "memory" "" (.Values.resources | default dict) | toString }}
{{- if regexMatch "^[0-9.]+[MG]i$" $limit }}
{{- if lt (mulf (regexFind "[0-9.]+" $limit) (hasSuffix "Gi" $limit | ternary 1024 1)) (mulf $processes 384) }}
{{- fail (printf "resources.limits.memory is %s, but with partitions=%d a node needs %d × 384Mi, once for each of its processes. Set it to at least %dMi" $limit (max $partitions 1) $processes (mul $processes 384)) }}
{{- end }}
{{- end }}
