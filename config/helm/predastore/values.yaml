# docs/kubernetes.md explains how to install, scale and upgrade.

# 1, or 3 and more. Each pod is one node.
replicas: 3

image:
  # Required: where you have pushed the image of `make image`.
  repository: ''
  # Default: the appVersion of the chart.
  tag: ''
  pullPolicy: IfNotPresent
  pullSecrets: []

# The data shards + parity shards that objects get once there are that many pods. Afterwards only
# `predastore rs set` changes the code.
erasureCode: 2+1
region: us-east-1
# Created at the start if they do not exist.
buckets: []
# Names that clients use, besides those of the Service. The certificates contain them.
domains: []

keys:
  # A Secret of yours with `encryption-key` (32 raw bytes), `access-key-id` and `secret-access-key`.
  # Without it the chart generates one, and keeps it across upgrades and after an uninstall.
  existingSecret: ''

tls:
  # false serves plain HTTP, and needs `replicas: 1`: pods join through TLS.
  enabled: true
  # A Secret of the type kubernetes.io/tls. Without it the cluster CA issues the certificates.
  existingSecret: ''

service:
  type: ClusterIP
  port: 8443
  annotations: {}

persistence:
  size: 100Gi
  # Default: that of the Kubernetes cluster.
  storageClass: ''

# `required` puts every pod on a machine of its own. With `preferred`, the failure of one machine may
# cost several nodes.
antiAffinity: required
# How long a pod that is told to stop waits until the cluster tolerates that.
safeStopWaitSeconds: 600
clusterDomain: cluster.local

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 4Gi

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  # `Always` would make the private key of the node readable by its group at every start.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

podAnnotations: {}
nodeSelector: {}
tolerations: []
priorityClassName: ''
# Further variables of s3d, such as [{ name: PREDASTORE_LOG_LEVEL, value: debug }].
extraEnv: []
