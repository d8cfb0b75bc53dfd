{{- if eq .Values.tls.source "generated" }}
{{- $name := printf "%s-certificates" (include "konik.fullname" .) }}
{{- $labels := include "konik.jobLabels" . }}
# The pods cannot start before their certificates are there, so all of this comes first.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
  annotations: {helm.sh/hook: "pre-install,pre-upgrade", helm.sh/hook-weight: "-2", helm.sh/hook-delete-policy: before-hook-creation}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
  annotations: {helm.sh/hook: "pre-install,pre-upgrade", helm.sh/hook-weight: "-2", helm.sh/hook-delete-policy: before-hook-creation}
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames:
      {{- range list "authorities" "nodes-tls" "clients-tls" "operator-tls" }}
      - {{ include "konik.fullname" $ }}-{{ . }}
      {{- end }}
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
  annotations: {helm.sh/hook: "pre-install,pre-upgrade", helm.sh/hook-weight: "-2", helm.sh/hook-delete-policy: before-hook-creation}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"
    {{- include "konik.hookPolicies" . | nindent 4 }}
spec:
  backoffLimit: 3  # The pauses between more attempts would use up most of Helm's timeout.
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
    spec: {{- include "konik.signs" . | nindent 6 }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name | trunc 52 }}  # the limit for a CronJob
  labels: {{- $labels | nindent 4 }}
spec:
  schedule: "0 3 1 * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 5
      template:
        metadata:
          labels: {{- $labels | nindent 12 }}
        spec: {{- include "konik.signs" . | nindent 10 }}
{{- end }}
