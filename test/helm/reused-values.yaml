# The fewest defaults that a release can have: --reuse-values keeps those of its installation.
members: 3
image:
  repository: ""
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []
fullnameOverride: ""
clusterDomain: cluster.local
storage:
  size: 8Gi
  className: ""
tls:
  secretName: ""
  peerSecretName: ""
  clientCertAuth: true
backup:
  url: ""
  credentialsSecretName: ""
  claimName: ""
  encryptionSecretName: ""
  baseInterval: 24h
  retention: 7d
restore:
  enabled: false
  url: ""
  optional: false
  at: ""
  cluster: ""
service:
  type: ClusterIP
  annotations: {}
networkPolicy:
  enabled: true
podDisruptionBudget:
  enabled: true
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}
extraArgs: []
extraEnv: []
resources:
  requests:
    cpu: 100m
    memory: 256Mi
antiAffinity: preferred
affinity: {}
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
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
