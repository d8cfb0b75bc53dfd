apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "konik.fullname" . }}
  labels: {{- include "konik.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "konik.fullname" . }}
  labels: {{- include "konik.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "konik.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # The ports of all partitions that splits can add. They are listed, because not every network plugin has `endPort`.
    - ports:
        - port: nodes
        {{- range include "konik.peerPorts" 64 | fromJsonArray | rest }}
        - port: {{ . }}
        {{- end }}
      from:
        - podSelector:
            matchLabels: {{- include "konik.selector" . | nindent 14 }}
    - ports: [{port: clients}, {port: http}]
      from:
        # Operators' commands in the nodes' pods, and the chart's own jobs.
        - podSelector:
            matchLabels: {{- include "konik.selector" . | nindent 14 }}
        - podSelector:
            matchLabels:
              app.kubernetes.io/instance: {{ .Release.Name }}
              app.kubernetes.io/component: operator
    - ports:
        - port: clients
        {{- range include "konik.listenerPorts" . | fromJsonArray }}
        - port: listener-{{ . }}
        {{- end }}
      {{- with .Values.networkPolicy.clients }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- if include "konik.public" . | fromJson }}
    - ports: [{port: public}]
    {{- end }}
    - ports: [{port: http}]
      {{- with .Values.networkPolicy.monitoring }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
