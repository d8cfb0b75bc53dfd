# The settings of a Konik cluster. values.schema.json refuses unknown names.

# The number of nodes: 1, 3 or 5. `helm upgrade` can raise or lower it.
replicaCount: 3

# The number of partitions of a new cluster. Raising it later adds none: see "Partitions" in README.md.
partitions: 1
# The replicas of each partition of a new cluster: 3 survive one failure, and 5 survive two if replicaCount is 5.
# Changing it later has no effect: see "Partitions" in README.md.
partitionReplicas: 3
# The label of a node's pod that names its zone, such as topology.kubernetes.io/zone where Kubernetes copies that to pods.
# With five nodes, three replicas of a partition are then placed in different zones.
zoneLabel: ""
# The pods or zones that should lead, best first, such as the zone of the workers.
preferredLeaders: []

image:
  repository: konik
  tag: ""                       # by default the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Never changes: nodes with another one refuse each other. By default the namespace and the release's name.
clusterId: ""

# Any setting of `konik server`, as in its configuration file: log_level: debug
settings: {}

clients:
  # Accepts any caller that reaches the port, without a certificate or encryption.
  allowAnonymous: false
  service:
    type: ClusterIP
    port: 2023
    annotations: {}
  # Further names and addresses by which clients find the cluster; they have to be in its certificate.
  hosts: []
  # HOST:PORT at which workers reach the nodes: one entry for each node, or a single one, in which {index} stands for
  # the node's number. By default these are the pods' names. LittleHorse's workers outside the cluster need this value.
  advertisedAddresses: []       # such as [konik.example.org:443] or ["konik-{index}.example.org:2023"]

# The listener for guests and webhooks, with a Service of its own. It is the only one that may face the internet.
public:
  url: ""                       # its address there, such as https://forms.example.org; empty: no listener
  tlsSecret: ""                 # a Secret with tls.crt and tls.key; empty: an Ingress ends TLS
  webhookSecrets: ""            # a Secret with the files of the webhooks' secrets
  service:
    type: ClusterIP
    annotations: {}

tls:
  # Where certificates come from:
  #   generated    a job signs them, and again every month
  #   certManager  cert-manager does
  #   secrets      you do, as Secrets with tls.crt, tls.key and ca.crt
  source: generated
  # For `secrets`. The nodes' certificate names each pod, such as konik-0, and its CA signs nothing else. The certificate
  # for clients names the service, and localhost for the operator's own commands.
  secrets:
    nodes: ""
    clients: ""
    operator: ""                # optional: a client's, with `operator` as its common name
  # For `certManager`: issuerRef of each, such as {name: konik-nodes, kind: Issuer}.
  certManager:
    nodes: {}
    clients: {}

storage:
  size: 20Gi
  className: null               # null: the cluster's default class
  annotations: {}
  retention:                    # what happens to the volumes: Retain or Delete
    whenDeleted: Retain
    whenScaled: Retain

# Scheduled or continuous backups, to an object store or to a volume that is mounted at /backups.
backup:
  schedule: ""                  # such as "0 2 * * *"; empty: none
  place: /backups               # a path below /backups, which needs `volume`, or s3://BUCKET/PREFIX
  keep: 14                      # how many scheduled backups are kept
  continuous: false             # runs `konik backup --follow`
  keepFor: 7d                   # how far back the continuous backup can be restored
  baseEvery: 1d                 # how often it copies the whole state
  verifySchedule: ""            # of `konik backups verify`, such as "0 4 * * *"; empty: none
  encryptTo: []                 # public keys from `konik backups keygen`; empty: no encryption
  requireEncryption: false      # refuse a release whose encryptTo is empty
  allowUnencrypted: false       # store plain backups although the destination's newest one is encrypted
  takeOver: ""                  # the clusterId of a restored cluster that replaces the one whose backups are in `place`
  keySecret: ""                 # a Secret with the private keys as backup.key, for verifying and restoring only
  resources: {}                 # of the pods that write backups; by default a limit of 256Mi
  verifyResources: {}           # by default those of a node, because it replays the log
  env: []                       # for an object store: AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and so on
  volume: {}                    # such as {persistentVolumeClaim: {claimName: backups}}
  serviceAccountName: ""        # of the backup pods; by default the nodes' account, with serviceAccount.annotations
  podLabels: {}                 # of the backup pods, such as {azure.workload.identity/use: "true"}

# Removes the files and Stored values that no run can use any more. It runs if the cluster has an object store. A
# directory must be in extraVolumes and extraVolumeMounts.
collector:
  enabled: true
  objects: ""                   # the workers' KONIK_OBJECTS; by default the `files` of a listener in `settings`
  keepUnusedDays: 15            # must outlast the backups, which contain no objects
  env: []                       # for a bucket; by default extraEnv
  resources: {}                 # by default a limit of 256Mi
  serviceAccountName: ""        # by default the nodes' account; it must list and delete in the whole location
  podLabels: {}

# Creates a new cluster from a backup. It needs empty volumes, and a clusterId other than that of the backup. Remove
# this once the cluster runs, so that a new node, or one that loses its volume, joins the others. The continuous
# backup starts only then.
restore:
  name: ""                      # a backup that `konik backups list` shows at backup.place, or a time with its zone
  paused: false                 # no timer fires and no task starts until `konik resume --cluster`

# A node with one partition is one process. With several, it runs one for each partition that it holds, and a gateway.
# Each process uses up to one core. They share the memory limit: each needs 384Mi, and never uses more than 2Gi.
resources:
  requests:
    cpu: 500m
    memory: 512Mi
  limits:
    memory: 2Gi

podDisruptionBudget:
  enabled: true

# By default the pods are spread over zones and machines as far as possible, and start together if it is not.
topologySpreadConstraints: []
affinity: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""

# How long a terminating pod keeps serving, so that Services stop routing to it first.
drainSeconds: 5

networkPolicy:
  enabled: true
  clients: []                   # who may call, as `from` of a NetworkPolicy; by default everybody
  monitoring: []                # who may read metrics; by default everybody

monitoring:
  serviceMonitor: false         # for the Prometheus operator
  alerts: false                 # likewise
  dashboards: false             # for the sidecar of the Grafana chart
  interval: 15s
  labels: {}

# On OpenShift the pods leave their user and group ids to the platform. null: detect it.
openShift: null
# Overrides fields of every pod's securityContext, such as runAsUser, runAsGroup and fsGroup, which are 10001.
podSecurityContext: {}

serviceAccount:
  annotations: {}
  automountToken: false         # nodes need it to verify the tokens of Kubernetes service accounts
podAnnotations: {}
podLabels: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
# Further objects to install with the cluster. Templates in them are rendered.
extraObjects: []

# The name of Kubernetes' own domain.
clusterDomain: cluster.local
nameOverride: ""
fullnameOverride: ""
