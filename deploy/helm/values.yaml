# README.md explains these values.

# 1, 3, 5 or 7. "helm upgrade" changes it.
members: 3
# The members at the installation. Helm looks that up; Argo CD and "helm template" need it once members differs.
initialMembers: 0

image:
  # Required, for example registry.example.com/kvorum.
  repository: ""
  # By default, the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# Takes the place of "kvorum" in the name.
nameOverride: ""
# By default, the release's name with "-kvorum", unless it contains that word.
fullnameOverride: ""
clusterDomain: cluster.local
# For all objects, and for the pods.
commonLabels: {}
commonAnnotations: {}

ports:
  client: 2379
  peer: 2380
  metrics: 2381

storage:
  # For tests: without claims, a member's data ends with its pod.
  enabled: true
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
  certManager:
    # Like {name: my-ca, kind: ClusterIssuer}. cert-manager then writes secretName, by default <name>-tls.
    issuerRef: {}
    # Names that clients use, besides those of the Services.
    dnsNames: []

auth:
  # A Secret with root's first password. A new cluster then serves no client without a user.
  rootPasswordSecretName: ""
  rootPasswordSecretKey: password
  # A Secret with a private key in PEM. Its tokens stay valid when members restart.
  jwtSecretName: ""
  jwtSecretKey: jwt.key
  jwtSignMethod: RS256
  jwtTtl: 10m

autoCompaction:
  # periodic or revision.
  mode: periodic
  # The history to keep, like 1h, or a number of revisions. By default, all of it.
  retention: ""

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
  # A backup or a snapshot file; by default, backup.url. Credentials and key are those of backup.
  url: ""
  # A PersistentVolumeClaim that all members mount at /restore, for file:///restore/etcd.db.
  claimName: ""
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
  # With several members, evict one at a time.
  enabled: true

serviceMonitor:
  # Needs the Prometheus operator.
  enabled: false
  interval: 30s
  labels: {}

prometheusRule:
  # Alerts for the members' findings. Needs serviceMonitor.
  enabled: false
  labels: {}

# More flags of the server, like --quota-backend-bytes=4294967296.
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Each takes enabled, initialDelaySeconds, periodSeconds, timeoutSeconds, failureThreshold and successThreshold.
startupProbe: {}
livenessProbe: {}
readinessProbe: {}
# An update waits so long after a pod is ready, which it is when the other members have found its address.
# Kubernetes before 1.34 ignores it.
minReadySeconds: 10
# An update is refused if its restarts would lose the quorum. The refusal names a value that allows
# this one update; true allows all.
allowQuorumLoss: false

# The hook that runs before a change of members, a rollback, or an upgrade while a pod is not ready.
resizeJob:
  podAnnotations: {}
  # By default, 100m of CPU and 256Mi.
  resources: {}

resources:
  requests:
    cpu: 100m
    memory: 256Mi

# Whether members must (required) or should (preferred) run on different nodes.
antiAffinity: preferred
# Replaces antiAffinity=preferred, and adds to required.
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
