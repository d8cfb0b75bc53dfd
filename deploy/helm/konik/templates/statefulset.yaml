apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "konik.fullname" . }}
  labels: {{- include "konik.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicaCount }}
  serviceName: {{ include "konik.fullname" . }}-nodes
  # They need each other to begin.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "konik.selector" . | nindent 6 }}
  persistentVolumeClaimRetentionPolicy: {{- toYaml .Values.storage.retention | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {{- include "konik.selector" . | nindent 10 }}
        {{- with .Values.storage.annotations }}
        annotations: {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- if not (kindIs "invalid" .Values.storage.className) }}
        storageClassName: {{ .Values.storage.className | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
  template:
    metadata:
      labels:
        {{- include "konik.selector" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- $annotations := deepCopy (.Values.podAnnotations | default dict) }}
      {{- with .Values.clients.advertisedAddresses }}
      {{- /* A node reads its address at start, so a change has to restart the pods. */}}
      {{- $_ := set $annotations "checksum/advertised-addresses" (toJson . | sha256sum) }}
      {{- end }}
      {{- with $annotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "konik.fullname" . }}
      automountServiceAccountToken: {{ .Values.serviceAccount.automountToken | default false }}
      # Variables that Kubernetes makes of the service's name would look like settings.
      enableServiceLinks: false
      securityContext: {{- include "konik.podSecurity" . | nindent 8 }}
      terminationGracePeriodSeconds: {{ add .Values.drainSeconds 20 }}
      {{- include "konik.placement" . | nindent 6 }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "konik.selector" $ | nindent 14 }}
        {{- end }}
        {{- end }}
      initContainers:
      {{- if .Values.restore.name }}
        - name: restore
          image: {{ include "konik.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command:
            - sh
            - -ec
            - | {{- .Files.Get "files/restore.sh" | nindent 14 }}
            - restore
          args:
            - {{ .Values.backup.place | quote }}
            - {{ .Values.restore.name | quote }}
          securityContext: {{- include "konik.containerSecurity" . | nindent 12 }}
          envFrom:
            - configMapRef:
                name: {{ include "konik.fullname" . }}-members
          env:
            {{- include "konik.settings" . | nindent 12 }}
            {{- if .Values.backup.keySecret }}
            - {name: KONIK_BACKUP_KEY_FILE, value: /etc/konik/backup-key/backup.key}
            {{- end }}
            {{- if .Values.restore.paused }}
            - {name: RESTORE_PAUSED, value: "true"}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
            {{- with .Values.backup.env }}{{ toYaml . | nindent 12 }}{{ end }}
          volumeMounts:
            {{- include "konik.nodeMounts" . | nindent 12 }}
            {{- if .Values.backup.keySecret }}
            - {name: backup-key, mountPath: /etc/konik/backup-key, readOnly: true}
            {{- end }}
            {{- if .Values.backup.volume }}
            - {name: backups, mountPath: /backups, readOnly: true}
            {{- end }}
      {{- end }}
        - name: rejoin
          image: {{ include "konik.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command:
            - sh
            - -ec
            - | {{- .Files.Get "files/rejoin.sh" | nindent 14 }}
          securityContext: {{- include "konik.containerSecurity" . | nindent 12 }}
          env:
            {{- include "konik.settings" . | nindent 12 }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            {{- include "konik.nodeMounts" . | nindent 12 }}
      containers:
        - name: konik
          image: {{ include "konik.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [--bootstrap-or-join]
          securityContext: {{- include "konik.containerSecurity" . | nindent 12 }}
          envFrom:
            - configMapRef:
                name: {{ include "konik.fullname" . }}-members
          env:
            {{- include "konik.settings" . | nindent 12 }}
            {{- if not (hasKey .Values.settings "memory_bytes") }}
            # A node holds only what fits into its limit.
            - name: KONIK_MEMORY_BYTES
              valueFrom:
                resourceFieldRef: {containerName: konik, resource: limits.memory}
            {{- end }}
            {{- with .Values.preferredLeaders }}
            - name: KONIK_PREFERRED_LEADERS
              value: {{ join "," . | quote }}
            {{- end }}
            {{- with .Values.zoneLabel }}
            - name: KONIK_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['{{ . }}']
            {{- end }}
            {{- if include "konik.operatorSecret" . }}
            # For `konik` itself, as in: kubectl exec konik-0 -- konik status
            - name: KONIK_CERTIFICATES
              value: /etc/konik/tls/operator
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: clients, containerPort: 2023}
            - {name: nodes, containerPort: 2011}
            - {name: http, containerPort: 1822}
            {{- if include "konik.public" . | fromJson }}
            - {name: public, containerPort: 5023}
            {{- end }}
            {{- range include "konik.listenerPorts" . | fromJsonArray }}
            - {name: listener-{{ . }}, containerPort: {{ . }}}
            {{- end }}
          # It may wait for the others for as long as it takes, and says so; what is asked is whether it lives.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 120
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 3
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          # Serves until no more calls are routed here. On SIGTERM the node transfers leadership and ends its calls.
          lifecycle:
            preStop:
              exec:
                command: [sleep, {{ .Values.drainSeconds | quote }}]
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            {{- include "konik.nodeMounts" . | nindent 12 }}
            {{- if include "konik.operatorSecret" . }}
            - {name: operator-tls, mountPath: /etc/konik/tls/operator, readOnly: true}
            {{- end }}
      volumes:
        - name: tmp
          emptyDir: {sizeLimit: 64Mi}
        - name: nodes-tls
          secret:
            secretName: {{ include "konik.nodesSecret" . }}
            defaultMode: 0440
        {{- if not .Values.clients.allowAnonymous }}
        - name: clients-tls
          secret:
            secretName: {{ include "konik.clientsSecret" . }}
            defaultMode: 0440
        {{- end }}
        {{- with include "konik.public" . | fromJson }}
        {{- with .tlsSecret }}
        - name: public-tls
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- with .webhookSecrets }}
        - name: webhook-secrets
          secret: {secretName: {{ quote . }}, defaultMode: 0440, optional: true}
        {{- end }}
        {{- end }}
        {{- if include "konik.operatorSecret" . }}
        - name: operator-tls {{- include "konik.operatorVolume" . | nindent 10 }}
        {{- end }}
        {{- if and .Values.restore.name .Values.backup.keySecret }}
        - name: backup-key {{- include "konik.backupKeyVolume" . | nindent 10 }}
        {{- end }}
        {{- if and .Values.restore.name .Values.backup.volume }}
        - name: backups
          {{- toYaml .Values.backup.volume | nindent 10 }}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
