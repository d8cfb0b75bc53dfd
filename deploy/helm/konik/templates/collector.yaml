{{- /* `helm upgrade --reuse-values` from an earlier chart has no `collector`. */}}
{{- $collector := .Values.collector | default dict }}
{{- $settings := .Values.settings | default dict }}
{{- $listeners := $settings.listeners | default dict }}
{{- if kindIs "string" $listeners }}{{ $listeners = fromJson $listeners }}{{ end }}
{{- $locations := list $settings.http_files (dig "public" "files" "" $settings) }}
{{- range $listeners }}{{ $locations = append $locations .files }}{{ end }}
{{- with $collector.objects }}{{ $locations = list . }}{{ end }}
{{- $locations = compact $locations | uniq }}

{{- if and $locations (dig "enabled" true $collector) }}
{{- if gt (len $locations) 1 }}
{{- fail (printf "The listeners have their files in %s, but a cluster has one object store. Give them the workers' KONIK_OBJECTS" (join " and " $locations)) }}
{{- end }}
{{- if not (or .Values.clients.allowAnonymous (include "konik.operatorSecret" .)) }}
{{- fail "The collector needs the certificate of an operator. Set tls.secrets.operator, or set collector.enabled=false and run `konik objects collect` yourself" }}
{{- end }}

{{- $days := $collector.keepUnusedDays | default 15 | int }}
{{- $keepFor := .Values.backup.keepFor | default "" }}
{{- if and .Values.backup.continuous (regexMatch "^[0-9]+[hdw]$" $keepFor) }}
{{- $hours := mul (regexFind "[0-9]+" $keepFor | atoi) (get (dict "h" 1 "d" 24 "w" 168) (regexFind "[hdw]" $keepFor)) }}
{{- if ge $hours (mul $days 24) }}
{{- fail (printf "backup.keepFor is %s, but unused files stay only for %d days, so a restore could lack them. Raise collector.keepUnusedDays" $keepFor $days) }}
{{- end }}
{{- end }}
{{- $isAtMostDaily := regexMatch "^(@(daily|midnight|weekly|monthly)|[0-9]+ [0-9]+ .*)$" (.Values.backup.schedule | default "") }}
{{- if and $isAtMostDaily (gt (int .Values.backup.keep) $days) }}
{{- fail (printf "backup.keep is %d, but unused files stay only for %d days, so a restore could lack them. Raise collector.keepUnusedDays" (int .Values.backup.keep) $days) }}
{{- end }}

{{- /* The nodes' own volumes are not in this pod. */}}
{{- $mounts := list }}
{{- range $mount := .Values.extraVolumeMounts }}
{{- range $.Values.extraVolumes }}
{{- if eq .name $mount.name }}{{ $mounts = append $mounts $mount }}{{ end }}
{{- end }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "konik.fullname" . }}-collector
  labels: {{- include "konik.jobLabels" . | nindent 4 }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ include "konik.name" . }}-collector
      app.kubernetes.io/instance: {{ .Release.Name }}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: {{ include "konik.name" . }}-collector
        {{- include "konik.callerLabels" . | nindent 8 }}
        {{- with $collector.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      serviceAccountName: {{ $collector.serviceAccountName | default (include "konik.fullname" .) }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {{- include "konik.podSecurity" . | nindent 8 }}
      {{- include "konik.placement" . | nindent 6 }}
      containers:
        - name: collector
          image: {{ include "konik.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [konik, objects, collect]
          args: [--all-tenants, --keep-unused={{ $days }}d]
          # Variables, so that they also serve `kubectl exec … -- konik objects take-over`.
          env:
            - name: KONIK_OBJECTS
              value: {{ first $locations | quote }}
            - name: KONIK_SERVERS
              value: {{ include "konik.fullname" . }}.{{ .Release.Namespace }}:{{ .Values.clients.service.port }}
            {{- if include "konik.operatorSecret" . }}
            - name: KONIK_CERTIFICATES
              value: /etc/konik/tls/operator
            {{- end }}
            {{- with $collector.env | default .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          securityContext: {{- include "konik.containerSecurity" . | nindent 12 }}
          resources: {{- $collector.resources | default (include "konik.jobResources" . | fromYaml) | toYaml | nindent 12 }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            {{- if include "konik.operatorSecret" . }}
            - {name: operator-tls, mountPath: /etc/konik/tls/operator, readOnly: true}
            {{- end }}
            {{- with $mounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: tmp
          emptyDir: {sizeLimit: 64Mi}
        {{- if include "konik.operatorSecret" . }}
        - name: operator-tls {{- include "konik.operatorVolume" . | nindent 10 }}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- end }}
