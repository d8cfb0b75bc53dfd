# Every value that has an empty default.
replicaCount: 5
partitions: 4
partitionReplicas: 3
zoneLabel: topology.kubernetes.io/zone
preferredLeaders: [eu-central-1a, eu-central-1b]
fullnameOverride: orders
clusterId: orders
imagePullSecrets: [{name: registry}]
settings:
  log_level: debug
  checkpoint_commands: 50000
  listeners:
    console:
      listen: 0.0.0.0:8443
      protocol: http
      certificate: /etc/konik/tls/clients/tls.crt
      key: /etc/konik/tls/clients/tls.key
      client_ca: /etc/konik/tls/clients/ca.crt
      oauth: {issuer: "https://id.example.org/realms/work", audience: konik, login_client: konik-console, groups_claim: groups}
clients: {advertisedAddresses: ["orders-{index}.example.org:3000{index}"]}
public:
  url: https://forms.example.org
  tlsSecret: forms
  webhookSecrets: webhooks
  service: {type: LoadBalancer, annotations: {example.org/scheme: internet-facing}}
openShift: false
podSecurityContext: {runAsUser: 1000680000, fsGroup: 1000680000}
tls: {source: secrets, secrets: {nodes: nodes, clients: clients, operator: operator}}
storage: {className: fast, annotations: {example.org/team: orders}, retention: {whenDeleted: Delete, whenScaled: Retain}}
resources: {requests: {cpu: "2", memory: 2Gi}, limits: {memory: 8Gi}}
topologySpreadConstraints:
  - {topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: orders}}}
affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: In, values: [ssd]}]}]}}}
nodeSelector: {disk: ssd}
tolerations: [{key: only, operator: Equal, value: databases, effect: NoSchedule}]
priorityClassName: high
networkPolicy: {enabled: true, clients: [{namespaceSelector: {}}], monitoring: [{podSelector: {matchLabels: {app: prometheus}}}]}
serviceAccount: {annotations: {example.org/role: orders}, automountToken: true}
podAnnotations: {example.org/owner: orders}
podLabels: {team: orders}
extraEnv: [{name: TZ, value: UTC}]
extraVolumes: [{name: more, emptyDir: {}}]
extraVolumeMounts: [{name: more, mountPath: /more}]
extraObjects:
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: "{{ .Release.Name }}-more"}
    data: {of: "{{ .Chart.Name }}"}
backup:
  schedule: "@daily"
  keep: 3
  verifySchedule: "0 4 * * *"
  encryptTo: [age12ps9z6zgxxqkaeetmzkkzsxp6kkhq5fajjmxptc2d839lz6p5u5q89ggpt]  # an example: nobody has its private key
  requireEncryption: true
  allowUnencrypted: false
  takeOver: restored
  keySecret: backup-key
  resources: {limits: {memory: 512Mi}}
  verifyResources: {requests: {ephemeral-storage: 40Gi}, limits: {memory: 2Gi}}
  volume: {persistentVolumeClaim: {claimName: backups}}
  serviceAccountName: backups
  podLabels: {team: orders}
collector:
  objects: s3://example/konik
  keepUnusedDays: 31
  env: [{name: AWS_REGION, value: eu-central-1}]
  resources: {limits: {memory: 512Mi}}
  serviceAccountName: collector
  podLabels: {team: orders}
restore: {name: konik-20261224T020000000000Z.backup, paused: true}
