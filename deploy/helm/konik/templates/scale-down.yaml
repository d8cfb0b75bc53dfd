{{- $name := include "konik.fullname" . }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- /* Helm renders nothing again for a rollback, and `helm template` cannot look anything up. */}}
{{- $mayShrink := or (not $live) (gt (int $live.spec.replicas) (int .Values.replicaCount)) }}
# Removes surplus members before their pods are deleted. See files/scale_down.py.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-scale-down
  labels: {{- include "konik.jobLabels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ ternary "pre-upgrade,pre-rollback" "pre-rollback" $mayShrink }}
    {{- include "konik.hookPolicies" . | nindent 4 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{- include "konik.callerLabels" . | nindent 8 }}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {{- include "konik.podSecurity" . | nindent 8 }}
      {{- include "konik.placement" . | nindent 6 }}
      containers:
        - name: scale-down
          image: {{ include "konik.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          terminationMessagePolicy: FallbackToLogsOnError
          command:
            - /opt/konik/bin/python
            - -c
            - | {{- .Files.Get "files/scale_down.py" | nindent 14 }}
          args:
            - {{ .Values.replicaCount | quote }}
            {{- range splitList "," (include "konik.pods" .) }}
            - {{ . }}={{ . }}.{{ include "konik.domain" $ }}:2023
            {{- end }}
          securityContext: {{- include "konik.containerSecurity" . | nindent 12 }}
          resources: {{- include "konik.jobResources" . | nindent 12 }}
          {{- if include "konik.operatorSecret" . }}
          env:
            - {name: KONIK_CERTIFICATES, value: /etc/konik/tls/operator}
          volumeMounts:
            - {name: operator-tls, mountPath: /etc/konik/tls/operator, readOnly: true}
      volumes:
        - name: operator-tls {{- include "konik.operatorVolume" . | nindent 10 }}
            optional: true
          {{- end }}
