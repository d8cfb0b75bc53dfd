# Apart from the pods' own description, so that nodes that are there need not be restarted when others come.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "konik.fullname" . }}-members
  labels: {{- include "konik.labels" . | nindent 4 }}
data:
  KONIK_PARTITIONS: {{ .Values.partitions | default 1 | quote }}
  KONIK_REPLICAS: {{ .Values.partitionReplicas | default 3 | quote }}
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
