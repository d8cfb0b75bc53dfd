apiVersion: v1
kind: Service
metadata:
  name: {{ include "konik.fullname" . }}
  labels: {{- include "konik.labels" . | nindent 4 }}
  {{- with .Values.clients.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.clients.service.type }}
  selector: {{- include "konik.selector" . | nindent 4 }}
  ports:
    - {name: clients, port: {{ .Values.clients.service.port }}, targetPort: clients}
    {{- include "konik.listenerServicePorts" . | indent 4 }}
---
# Gives each pod a name. Nodes have to find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "konik.fullname" . }}-nodes
  labels:
    {{- include "konik.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "konik.selector" . | nindent 4 }}
  ports:
    - {name: clients, port: 2023, targetPort: clients}
    - {name: nodes, port: 2011, targetPort: nodes}
    - {name: http, port: 1822, targetPort: http}
    {{- include "konik.listenerServicePorts" . | indent 4 }}
{{- with include "konik.public" . | fromJson }}
---
# Has only the public port, so that exposing it exposes nothing else.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "konik.fullname" $ }}-public
  labels: {{- include "konik.labels" $ | nindent 4 }}
  {{- with dig "service" "annotations" dict . }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ dig "service" "type" "ClusterIP" . }}
  selector: {{- include "konik.selector" $ | nindent 4 }}
  ports:
    - {name: public, port: {{ empty .tlsSecret | ternary 80 443 }}, targetPort: public}
{{- end }}
