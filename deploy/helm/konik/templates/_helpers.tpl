{{- define "konik.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 40 | trimSuffix "-" }}
{{- end }}

{{- define "konik.fullname" -}}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride | trunc 40 | trimSuffix "-" }}
{{- else if contains (include "konik.name" .) .Release.Name }}
{{- .Release.Name | trunc 40 | trimSuffix "-" }}
{{- else }}
{{- printf "%s-%s" .Release.Name (include "konik.name" .) | trunc 40 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{- define "konik.selector" -}}
app.kubernetes.io/name: {{ include "konik.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "konik.labels" -}}
{{ include "konik.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version }}
{{- end }}

{{- define "konik.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{/* The domain below which each pod has its name. */}}
{{- define "konik.domain" -}}
{{ include "konik.fullname" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The names of all pods that there may ever be, with commas: certificates name them. */}}
{{- define "konik.pods" -}}
{{- $pods := list }}
{{- range until 9 }}{{ $pods = append $pods (printf "%s-%d" (include "konik.fullname" $) .) }}{{ end }}
{{- join "," $pods }}
{{- end }}

{{/* What clients call the cluster, with commas. */}}
{{- define "konik.hosts" -}}
{{- $name := include "konik.fullname" . }}
{{- $service := printf "%s.%s" $name .Release.Namespace }}
{{- $own := list $name $service (printf "%s.svc" $service) (printf "%s.svc.%s" $service .Values.clusterDomain) (printf "*.%s" (include "konik.domain" .)) }}
{{- $advertised := list }}
{{- range include "konik.advertised" . | fromJsonArray }}
{{- $advertised = append $advertised (regexReplaceAll ":[0-9]+$" . "" | trimAll "[]") }}
{{- end }}
{{- join "," (concat $own .Values.clients.hosts $advertised | uniq) }}
{{- end }}

{{/* clients.advertisedAddresses for each node in order, as JSON. Empty if the nodes advertise their pods' names. */}}
{{- define "konik.advertised" -}}
{{- $addresses := list }}
{{- with $given := .Values.clients.advertisedAddresses }}
{{- range until (int $.Values.replicaCount) }}
{{- $addresses = append $addresses (index $given (mod . (len $given)) | replace "{index}" (toString .)) }}
{{- end }}
{{- end }}
{{- toJson $addresses }}
{{- end }}

{{/* The ports on which that many partitions listen for other nodes, as JSON. */}}
{{- define "konik.peerPorts" -}}
{{- untilStep 2011 (add 2011 (mul 10 .) | int) 10 | toJson }}
{{- end }}

{{/* The ports of settings.listeners that other pods can reach, apart from 2023, as JSON. */}}
{{- define "konik.listenerPorts" -}}
{{- $listeners := dig "listeners" dict (.Values.settings | default dict) }}
{{- if kindIs "string" $listeners }}{{ $listeners = fromJson $listeners }}{{ end }}
{{- $ports := list }}
{{- range $listeners }}
{{- if and .listen (not (regexMatch `^(127\.|localhost:|\[::1\]:)` .listen)) }}
{{- $ports = append $ports (regexFind "[0-9]+$" .listen | atoi) }}
{{- end }}
{{- end }}
{{- without $ports 2023 | uniq | toJson }}
{{- end }}

{{/* The same as ports of a Service. */}}
{{- define "konik.listenerServicePorts" -}}
{{- range include "konik.listenerPorts" . | fromJsonArray }}
- {name: listener-{{ . }}, port: {{ . }}, targetPort: listener-{{ . }}}
{{- end }}
{{- end }}

{{/* .Values.public as JSON. Empty without a url, and after `helm upgrade --reuse-values` from an earlier chart. */}}
{{- define "konik.public" -}}
{{- dig "url" "" (.Values.public | default dict) | empty | ternary dict .Values.public | toJson }}
{{- end }}

{{/* The backup that the installed StatefulSet restores from. Empty if there is none, or if Helm cannot look it up. */}}
{{- define "konik.liveRestore" -}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "konik.fullname" .) }}
{{- range dig "spec" "template" "spec" "initContainers" list $live }}
{{- if eq .name "restore" }}{{ last .args }}{{ end }}
{{- end }}
{{- end }}

{{/* The Secret that the nodes show each other, and the one that they show to clients. */}}
{{- define "konik.nodesSecret" -}}
{{- if eq .Values.tls.source "secrets" }}{{ required "tls.secrets.nodes names the Secret with the nodes' certificate" .Values.tls.secrets.nodes }}
{{- else }}{{ include "konik.fullname" . }}-nodes-tls{{ end }}
{{- end }}

{{- define "konik.clientsSecret" -}}
{{- if eq .Values.tls.source "secrets" }}{{ required "tls.secrets.clients names the Secret with the certificate that clients see" .Values.tls.secrets.clients }}
{{- else }}{{ include "konik.fullname" . }}-clients-tls{{ end }}
{{- end }}

{{/* The Secret with the administrator's certificate; empty if there is none. */}}
{{- define "konik.operatorSecret" -}}
{{- if not .Values.clients.allowAnonymous }}
{{- if eq .Values.tls.source "secrets" }}{{ .Values.tls.secrets.operator }}
{{- else }}{{ include "konik.fullname" . }}-operator-tls{{ end }}
{{- end }}
{{- end }}

{{/* The same as the directory that KONIK_CERTIFICATES names. */}}
{{- define "konik.operatorVolume" -}}
secret:
  secretName: {{ include "konik.operatorSecret" . }}
  defaultMode: 0440
  items:
    - {key: ca.crt, path: ca.pem}
    - {key: tls.crt, path: certificate.pem}
    - {key: tls.key, path: key.pem}
{{- end }}

{{/* The private keys of encrypted backups. Only the containers that verify and restore mount them. */}}
{{- define "konik.backupKeyVolume" -}}
secret:
  secretName: {{ .Values.backup.keySecret | quote }}
  defaultMode: 0440
{{- end }}

{{- define "konik.podSecurity" -}}
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- /* OpenShift assigns the ids from the namespace's range, and rejects pods that ask for others. */}}
{{- $openShift := .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
{{- if kindIs "bool" .Values.openShift }}{{ $openShift = .Values.openShift }}{{ end }}
{{- if not $openShift }}
{{- $context = merge $context (dict "runAsUser" 10001 "runAsGroup" 10001 "fsGroup" 10001) }}
{{- end }}
{{- mergeOverwrite $context (.Values.podSecurityContext | default dict) | toYaml }}
{{- end }}

{{- define "konik.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end }}

{{/* The annotations of a hook that runs a pod. If it fails, Helm prints its log, and keeps it until the next attempt. */}}
{{- define "konik.hookPolicies" -}}
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
helm.sh/hook-output-log-policy: hook-failed
{{- end }}

{{/* The pod that signs certificates and keeps them as Secrets. With OnFailure, a failed job would delete its pod's log. */}}
{{- define "konik.signs" -}}
restartPolicy: Never
serviceAccountName: {{ include "konik.fullname" . }}-certificates
enableServiceLinks: false
securityContext: {{- include "konik.podSecurity" . | nindent 2 }}
{{- include "konik.placement" . }}
containers:
  - name: certificates
    image: {{ include "konik.image" . }}
    imagePullPolicy: {{ .Values.image.pullPolicy }}
    terminationMessagePolicy: FallbackToLogsOnError
    command: [konik, certs, secrets]
    args:
      - {{ include "konik.fullname" . }}
      - {{ include "konik.pods" . }}
      - {{ include "konik.hosts" . | quote }}
    securityContext: {{- include "konik.containerSecurity" . | nindent 6 }}
    resources: {{- include "konik.jobResources" . | nindent 6 }}
    volumeMounts:
      - {name: tmp, mountPath: /tmp}
volumes:
  - name: tmp
    emptyDir: {medium: Memory, sizeLimit: 16Mi}
{{- end }}

{{/* Of pods that are no nodes: other labels than theirs, so that no service sends anybody there. */}}
{{- define "konik.jobLabels" -}}
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version }}
{{- end }}

{{/* The labels of jobs that call the nodes. The NetworkPolicy lets them in. */}}
{{- define "konik.callerLabels" -}}
{{ include "konik.jobLabels" . }}
app.kubernetes.io/component: operator
{{- end }}

{{- define "konik.jobResources" -}}
requests: {cpu: 50m, memory: 64Mi}
limits: {memory: 256Mi}
{{- end }}

{{/* Where a pod may run, and where its image comes from. */}}
{{- define "konik.placement" -}}
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The settings of a node, but for its members, as variables. */}}
{{- define "konik.settings" -}}
- name: KONIK_NODE
  valueFrom:
    fieldRef:
      fieldPath: metadata.name
{{- $settings := dict
  "cluster_id" (.Values.clusterId | default (printf "%s/%s" .Release.Namespace .Release.Name))
  "data_dir" "/var/lib/konik/data"
  "admit_nodes" true
  "peer_listen" "0.0.0.0:2011"
  "http" "0.0.0.0:1822"
  "log_format" "json"
  "tls" (dict
    "ca" "/etc/konik/tls/nodes/ca.crt"
    "certificate" "/etc/konik/tls/nodes/tls.crt"
    "key" "/etc/konik/tls/nodes/tls.key")
}}
{{- if .Values.clients.advertisedAddresses }}
{{- $_ := set $settings "client_target_port" 2023 }}
{{- end }}
{{- if .Values.clients.allowAnonymous }}
{{- $_ := set $settings "listen" "0.0.0.0:2023" }}
{{- $_ := set $settings "allow_anonymous" true }}
{{- else }}
{{- $_ := set $settings "administrator" "operator" }}
{{- $_ := set $settings "listeners" (dict "clients" (dict
    "listen" "0.0.0.0:2023"
    "certificate" "/etc/konik/tls/clients/tls.crt"
    "key" "/etc/konik/tls/clients/tls.key"
    "client_ca" "/etc/konik/tls/clients/ca.crt"))
}}
{{- end }}
{{- with include "konik.public" . | fromJson }}
{{- $public := dict "listen" "0.0.0.0:5023" "url" .url "webhook_secrets" "/etc/konik/webhooks" }}
{{- if .tlsSecret }}
{{- $public = merge $public (dict "certificate" "/etc/konik/tls/public/tls.crt" "key" "/etc/konik/tls/public/tls.key") }}
{{- end }}
{{- with dig "objects" "" ($.Values.collector | default dict) }}{{ $_ := set $public "files" . }}{{ end }}
{{- $_ := set $settings "public" $public }}
{{- end }}
{{- range $name, $value := mergeOverwrite $settings .Values.settings }}
{{- if not (kindIs "invalid" $value) }}
- name: KONIK_{{ upper $name }}
  value: {{ (kindIs "string" $value | ternary $value (toJson $value)) | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* What a node finds in its pod. */}}
{{- define "konik.nodeMounts" -}}
- {name: data, mountPath: /var/lib/konik}
- {name: tmp, mountPath: /tmp}
- {name: nodes-tls, mountPath: /etc/konik/tls/nodes, readOnly: true}
{{- if not .Values.clients.allowAnonymous }}
- {name: clients-tls, mountPath: /etc/konik/tls/clients, readOnly: true}
{{- end }}
{{- with include "konik.public" . | fromJson }}
{{- if .tlsSecret }}
- {name: public-tls, mountPath: /etc/konik/tls/public, readOnly: true}
{{- end }}
{{- if .webhookSecrets }}
- {name: webhook-secrets, mountPath: /etc/konik/webhooks, readOnly: true}
{{- end }}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}
