{{- /* The pod of both kinds of backup. Arguments: the chart's context, the command, and its flags. */}}
{{- define "konik.backupPod" -}}
{{- $command := index . 1 }}
{{- $flags := index . 2 }}
{{- with first . }}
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
    command: {{- toYaml $command | nindent 6 }}
    args:
      - {{ required "backup.place says where backups go" .Values.backup.place | quote }}
      {{- toYaml $flags | nindent 6 }}
      - --server={{ include "konik.fullname" . }}.{{ .Release.Namespace }}:{{ .Values.clients.service.port }}
      - --certificates=/etc/konik/tls/operator
    {{- with .Values.backup.env }}
    env: {{- toYaml . | nindent 6 }}
    {{- end }}
    securityContext: {{- include "konik.containerSecurity" . | nindent 6 }}
    resources: {{- include "konik.jobResources" . | nindent 6 }}
    volumeMounts:
      - {name: operator-tls, mountPath: /etc/konik/tls/operator, readOnly: true}
      # Holds a backup until it is stored.
      - {name: tmp, mountPath: /tmp}
      {{- if .Values.backup.volume }}
      - {name: backups, mountPath: /backups}
      {{- end }}
volumes:
  - name: operator-tls {{- include "konik.operatorVolume" . | nindent 4 }}
  - name: tmp
    emptyDir: {}
  {{- with .Values.backup.volume }}
  - name: backups
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
{{- end }}

{{- if .Values.backup.schedule }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "konik.fullname" . }}-backup
  labels: {{- include "konik.jobLabels" . | nindent 4 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        metadata:
          labels:
            {{- include "konik.callerLabels" . | nindent 12 }}
            {{- with .Values.backup.podLabels }}{{ toYaml . | nindent 12 }}{{ end }}
        spec:
          restartPolicy: Never
          {{- include "konik.backupPod" (list . (list "konik" "backups" "take") (list (printf "--keep=%v" .Values.backup.keep))) | nindent 10 }}
{{- end }}

{{- /* During a restore, backup.place still belongs to the old cluster. */}}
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
      {{- $flags := list "--follow" }}
      {{- with .Values.backup.keepFor }}{{ $flags = append $flags (printf "--keep=%s" .) }}{{ end }}
      {{- with .Values.backup.baseEvery }}{{ $flags = append $flags (printf "--base-every=%s" .) }}{{ end }}
      {{- include "konik.backupPod" (list . (list "sh" "-c" (.Files.Get "files/backup.sh") "backup") $flags) | nindent 6 }}
{{- end }}
