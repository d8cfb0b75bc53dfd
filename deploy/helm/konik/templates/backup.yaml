{{- /* A pod that writes or verifies backups. Arguments: a dict of the chart's `context`, `command`, `flags` and `verifies`. */}}
{{- define "konik.backupPod" -}}
{{- with .context }}
{{- $keySecret := and $.verifies .Values.backup.keySecret }}
{{- if not (include "konik.operatorSecret" .) }}
{{- fail "A backup needs the certificate of an operator: set tls.secrets.operator, or clients.allowAnonymous=false" }}
{{- end -}}
serviceAccountName: {{ .Values.backup.serviceAccountName | default (include "konik.fullname" .) }}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- include "konik.podSecurity" . | nindent 2 }}
{{- include "konik.placement" . | nindent 0 }}
containers:
  - name: backup
    image: {{ include "konik.image" . }}
    imagePullPolicy: {{ .Values.image.pullPolicy }}
    terminationMessagePolicy: FallbackToLogsOnError
    command: {{- toYaml $.command | nindent 6 }}
    args:
      - {{ required "backup.place says where backups go" .Values.backup.place | quote }}
      {{- with $.flags }}{{ toYaml . | nindent 6 }}{{ end }}
      {{- if $keySecret }}
      - --key-file=/etc/konik/backup-key/backup.key
      {{- end }}
      - --server={{ include "konik.fullname" . }}.{{ .Release.Namespace }}:{{ .Values.clients.service.port }}
      - --certificates=/etc/konik/tls/operator
    {{- with .Values.backup.env }}
    env: {{- toYaml . | nindent 6 }}
    {{- end }}
    securityContext: {{- include "konik.containerSecurity" . | nindent 6 }}
    {{- if $.verifies }}
    resources: {{- .Values.backup.verifyResources | default .Values.resources | toYaml | nindent 6 }}
    {{- else }}
    resources: {{- .Values.backup.resources | default (include "konik.jobResources" . | fromYaml) | toYaml | nindent 6 }}
    {{- end }}
    volumeMounts:
      - {name: operator-tls, mountPath: /etc/konik/tls/operator, readOnly: true}
      # Holds a backup until it is stored or verified.
      - {name: tmp, mountPath: /tmp}
      {{- if .Values.backup.volume }}
      - {name: backups, mountPath: /backups{{ if $.verifies }}, readOnly: true{{ end }}}
      {{- end }}
      {{- if $keySecret }}
      - {name: backup-key, mountPath: /etc/konik/backup-key, readOnly: true}
      {{- end }}
volumes:
  - name: operator-tls {{- include "konik.operatorVolume" . | nindent 4 }}
  - name: tmp
    emptyDir: {}
  {{- if $keySecret }}
  - name: backup-key {{- include "konik.backupKeyVolume" . | nindent 4 }}
  {{- end }}
  {{- with .Values.backup.volume }}
  - name: backups
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
{{- end }}

{{- /* Runs that pod on a schedule. The dict also has `name` and `schedule`. */}}
{{- define "konik.backupCronJob" -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "konik.fullname" .context }}-{{ .name }}
  labels: {{- include "konik.jobLabels" .context | nindent 4 }}
spec:
  schedule: {{ .schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        metadata:
          labels:
            {{- include "konik.callerLabels" .context | nindent 12 }}
            {{- with .context.Values.backup.podLabels }}{{ toYaml . | nindent 12 }}{{ end }}
        spec:
          restartPolicy: Never
          {{- include "konik.backupPod" . | nindent 10 }}
{{- end }}

{{- /* Flags, because an image that cannot encrypt would ignore a variable. */}}
{{- $encryption := list }}
{{- range .Values.backup.encryptTo }}{{ $encryption = append $encryption (printf "--encrypt-to=%s" .) }}{{ end }}
{{- if .Values.backup.requireEncryption }}{{ $encryption = append $encryption "--require-encryption" }}{{ end }}
{{- if .Values.backup.allowUnencrypted }}{{ $encryption = append $encryption "--allow-unencrypted" }}{{ end }}
{{- $takeOver := list }}
{{- with .Values.backup.takeOver }}{{ $takeOver = list (printf "--take-over=%s" .) }}{{ end }}

{{- with .Values.backup.schedule }}
{{- $flags := prepend (concat $encryption $takeOver) (printf "--keep=%d" (int $.Values.backup.keep)) }}
{{ include "konik.backupCronJob" (dict "context" $ "name" "backup" "schedule" . "command" (list "konik" "backups" "take") "flags" $flags) }}
{{- end }}

{{- with .Values.backup.verifySchedule }}
---
{{ include "konik.backupCronJob" (dict "context" $ "name" "verify" "schedule" . "command" (list "konik" "backups" "verify") "verifies" true) }}
{{- end }}

{{- /* A drill, or a restore to the wrong time, must not take backup.place over. Removing restore.name accepts the cluster. */}}
{{- if and .Values.backup.continuous (not .Values.restore.name) }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "konik.fullname" . }}-backup
  labels: {{- include "konik.jobLabels" . | nindent 4 }}
spec:
  replicas: 1
  # A second pod may be unable to mount the volume.
  strategy: {type: Recreate}
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ include "konik.name" . }}-backup
      app.kubernetes.io/instance: {{ .Release.Name }}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: {{ include "konik.name" . }}-backup
        {{- include "konik.callerLabels" . | nindent 8 }}
        {{- with .Values.backup.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- $flags := prepend (concat $encryption $takeOver) "--follow" }}
      {{- with .Values.backup.keepFor }}{{ $flags = append $flags (printf "--keep=%s" .) }}{{ end }}
      {{- with .Values.backup.baseEvery }}{{ $flags = append $flags (printf "--base-every=%s" .) }}{{ end }}
      {{- include "konik.backupPod" (dict "context" . "command" (list "sh" "-c" (.Files.Get "files/backup.sh") "backup") "flags" $flags) | nindent 6 }}
{{- end }}
