# `helm test`: every node is ready.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "konik.fullname" . }}-test
  labels: {{- include "konik.callerLabels" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    {{- include "konik.hookPolicies" . | nindent 4 }}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext: {{- include "konik.podSecurity" . | nindent 4 }}
  {{- include "konik.placement" . | nindent 2 }}
  containers:
    - name: ready
      image: {{ include "konik.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      securityContext: {{- include "konik.containerSecurity" . | nindent 8 }}
      terminationMessagePolicy: FallbackToLogsOnError
      command:
        - /opt/konik/bin/python
        - -c
        - |
          import sys, urllib.request
          for host in sys.argv[1:]:
              try:
                  print(host, urllib.request.urlopen(f"http://{host}:1822/readyz", timeout=5).read().decode(), end="")
              except OSError as error:
                  sys.exit(f"{host} is not ready: {error}. See its pod's log, and `konik health`.")
        {{- range until (int .Values.replicaCount) }}
        - {{ include "konik.fullname" $ }}-{{ . }}.{{ include "konik.domain" $ }}
        {{- end }}
