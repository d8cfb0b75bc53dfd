# Apart from the pods' own description, so that nodes that are there need not be restarted when others come.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "konik.fullname" . }}-members
  labels: {{- include "konik.labels" . | nindent 4 }}
data:
  {{- /* Images of earlier releases do not know these settings. */}}
  {{- if gt (int .Values.partitions) 1 }}
  KONIK_PARTITIONS: {{ .Values.partitions | quote }}
  {{- end }}
  {{- if gt (int .Values.partitionReplicas) 3 }}
  KONIK_REPLICAS: {{ .Values.partitionReplicas | quote }}
  {{- end }}
  KONIK_MEMBERS: |-
    {{- $members := dict }}
    {{- $advertised := include "konik.advertised" . | fromJsonArray }}
    {{- range until (int .Values.replicaCount) }}
    {{- $pod := printf "%s-%d" (include "konik.fullname" $) . }}
    {{- $host := printf "%s.%s" $pod (include "konik.domain" $) }}
    {{- $client := printf "%s:2023" $host }}
    {{- if $advertised }}{{ $client = index $advertised . }}{{ end }}
    {{- $_ := set $members $pod (dict "peer" (printf "%s:2011" $host) "client" $client) }}
    {{- end }}
    {{ toJson $members }}
