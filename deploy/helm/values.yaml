# README.md explains these values.

# 1 or 3. It cannot be changed later.
members: 3

image:
  # Required, for example registry.example.com/kvorum.
  repository: ""
  # By default, the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# By default, the release's name with "-kvorum", unless it contains that word.
fullnameOverride: ""
clusterDomain: cluster.local

storage:
  size: 8Gi
  # By default, the cluster's default class.
  className: ""

tls:
  # A Secret with tls.crt, tls.key and ca.crt. Without one, there is no TLS.
  secretName: ""
  # Another such Secret for the connections between members.
  peerSecretName: ""
  # Clients need a certificate from ca.crt.
  clientCertAuth: true

backup:
  # s3://bucket/prefix, or file:///backup with a claim. Without one, there is no backup.
  url: ""
  # A Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL.
  # Without one, the pods need a role: that of serviceAccountName, or of their node.
  credentialsSecretName: ""
  # A PersistentVolumeClaim that all members mount at /backup.
  claimName: ""
  # A Secret with backup.key, from "openssl rand -hex 32".
  encryptionSecretName: ""
  baseInterval: 24h
  retention: 7d

restore:
  # Restore a backup when no member has data.
  enabled: false
  # By default, backup.url. Credentials, claim and key are those of backup.
  url: ""
  # Begin empty if there is no backup, instead of failing.
  optional: false
  # A time like "2026-12-17T09:30:00Z". By default, the newest state.
  at: ""
  # Which cluster, if several are saved there: an id from "etcdutl backup list".
  cluster: ""

service:
  type: ClusterIP
  annotations: {}

networkPolicy:
  # Only members may connect to the peer port.
  enabled: true

podDisruptionBudget:
  # With three members, evict one at a time.
  enabled: true

serviceMonitor:
  # Needs the Prometheus operator.
  enabled: false
  interval: 30s
  labels: {}

# More flags of the server, like --auto-compaction-retention=1h.
extraArgs: []
extraEnv: []

resources:
  requests:
    cpu: 100m
    memory: 256Mi

# Whether members must (required) or should (preferred) run on different nodes.
antiAffinity: preferred
# Replaces antiAffinity.
affinity: {}
nodeSelector: {}
tolerations: []
# Without a labelSelector, a constraint counts the members.
topologySpreadConstraints: []
# An existing ServiceAccount, for example one with a role for the backup's bucket.
serviceAccountName: ""
priorityClassName: ""
podAnnotations: {}
podLabels: {}

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
