# Number of nodes: 1, 3, 5 or 7. Three nodes tolerate one failure, and five tolerate two. More nodes do not make writes
# faster. To add nodes, raise this value and run `helm upgrade`. Before you lower it, remove the highest-numbered nodes
# with `corvo cluster remove`.
replicas: 3

# nameOverride replaces `corvo` in the names of all objects. fullnameOverride replaces the whole name.
nameOverride: ""
fullnameOverride: ""

image:
  repository: corvo
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Secrets for pulling from a private registry, for example [{name: registry}].
  pullSecrets: []

# Name of your own Secret with the entries `admin-password` and `cluster-key` (64 hexadecimal digits). If this is empty, the
# chart creates a Secret with random values. Like the data volumes, that Secret is kept when you uninstall the release.
# Set this if you use a tool that only renders the chart, such as Argo CD, because every render generates new values.
existingSecret: ""

# Flags for `corvo server`, without the leading dashes, for example {retention: 720h, log-format: json}.
flags: {}

# Port for the API and the dashboard.
port: 8080
# Port for traffic between nodes, which is encrypted with the cluster key.
peerPort: 9400
# Port that serves only the probes. It never uses TLS, because the kubelet cannot present a client certificate.
healthPort: 8079

service:
  type: ClusterIP
  # Port of the Service. 0 means the same as `port`.
  port: 0

ingress:
  enabled: false
  className: ""
  annotations: {}
  # For example [{host: jobs.example, paths: [{path: /, pathType: Prefix}]}].
  # A host without paths exposes only the codeQ API.
  hosts:
    - host: codeq.local
  tls: []

# To serve HTTPS, name a Secret with `tls.crt`, `tls.key` and `ca.crt`, such as one from cert-manager. The certificate must be
# valid for NAME.NAMESPACE and *.NAME-peers.NAMESPACE.svc.cluster.local, where NAME is the name of the Service.
tls:
  secretName: ""
  # For mutual TLS, add `tls-client-ca: /tls/ca.crt` to `flags`. The backup job and Prometheus then need a client
  # certificate, so name a Secret with `tls.crt` and `tls.key` for them.
  clientSecretName: ""

persistence:
  # Size of each node's volume. Every write waits for a disk sync, so use SSDs and avoid network file systems.
  # To raise it after the installation, follow "Enlarge the volumes" in docs/operations/kubernetes.md.
  # The default holds 100 small jobs a second for the server's default retention of seven days. See docs/operations/sizing.md.
  size: 50Gi
  # If this is empty, the cluster's default storage class is used.
  storageClass: ""
  # A shared volume for large artifacts in codeQ task results. With several nodes, its storage class must support ReadWriteMany.
  artifacts:
    enabled: false
    size: 1Gi
    storageClass: ""

# These objects need the Prometheus Operator. See docs/operations/monitoring.md.
monitoring:
  serviceMonitor:
    enabled: false
    # The labels by which your Prometheus selects monitors, for example {release: kube-prometheus-stack}.
    labels: {}
    interval: 15s
    # Required. Name of a Secret whose `api-key` entry is an API key that can read metrics. You can create it after installing.
    keySecret: ""
  rules:
    enabled: false
    # The labels by which your Prometheus selects rules.
    labels: {}
    # Alerts to leave out, for example [CorvoBackupOld].
    disabled: []
    # Where your team can read the runbook. Each alert links to its section, and PAGE becomes troubleshooting or troubleshooting-jobs.
    runbookUrl: docs/operations/PAGE.md

# Uploads every change to an S3 bucket, so that you can restore any moment. See docs/operations/backup-and-restore.md.
continuousBackup:
  # For example s3://acme/corvo. If this is empty, continuous backup is off.
  url: ""
  # URL of an S3-compatible service. Leave it empty for Amazon S3.
  endpoint: ""
  # Name of your Secret with CORVO_BACKUP_KEY. All of its keys become environment variables, so it can also have
  # AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. To use a role instead, set serviceAccount.name.
  existingSecret: ""
  interval: 1s
  retention: 7d
  # Restores the latest state when the pod starts with an empty volume. It needs a single replica.
  restoreIfEmpty: false

# A CronJob that saves a backup to a volume, verifies it, and then deletes the oldest backups.
backup:
  enabled: false
  # The alert CorvoBackupOld expects at least one backup a day.
  schedule: "0 3 * * *"
  # How many backups to keep. The volume needs room for one more.
  keep: 7
  # Name of your own PersistentVolumeClaim for the backups.
  # If this is empty, the chart creates a claim and keeps it when the release is uninstalled.
  # Many storage classes bind that claim only when the first backup runs, and `helm install --wait` waits for it.
  existingClaim: ""
  # Every backup is complete. The default holds eight backups of the load that `persistence.size` is meant for.
  size: 250Gi
  storageClass: ""
  # Verifying a backup needs as much memory for its unfinished jobs as a node does, so this defaults to the same `resources`.
  resources: {}

# Corvo uses up to half of the memory limit for unfinished jobs, whose large payloads stay on disk.
# There is no CPU limit, because throttling would delay responses.
resources:
  requests:
    cpu: "1"
    memory: 2Gi
  limits:
    memory: 2Gi

nodeSelector: {}
tolerations: []
affinity: {}
podAnnotations: {}
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

# Corvo does not call the Kubernetes API. Unless you set `create` or `name`, the pods use the namespace's default account.
serviceAccount:
  create: false
  name: ""

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# DNS domain of the Kubernetes cluster.
clusterDomain: cluster.local

# The remaining values are only for migrating from codeQ's chart. `config` takes codeQ's settings, for example
# {identityServiceUrl: https://id.example, workerJwksUrl: https://id.example/jwks, workerIssuer: https://id.example}.
config: {}
secrets:
  enabled: false
  # Secret for signing callbacks. It is used only if `secrets.enabled` is true.
  webhookHmacSecret: ""
  # This value is accepted but ignored.
  identityServiceApiKey: ""
# This value is ignored, because Corvo has its own storage.
kvrocks: {}
# This value is ignored, because a Raft cluster needs a fixed number of nodes.
autoscaling: {}
# Overrides `replicas` unless it is 0.
replicaCount: 0
# These secrets are added to `image.pullSecrets`.
imagePullSecrets: []
