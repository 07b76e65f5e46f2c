# docs/guide/kubernetes.md explains how to install, scale and upgrade.

# 1, or 3 and more. Each pod is one node.
replicas: 3

image:
  # Required: where you have pushed the image of the release.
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
# The URL that `user add`, `env` and the console give to clients. Default: that of the Ingress if there is
# one, or else that of the Service.
publicEndpoint: ''
# Tables of docs/reference/configuration.md, such as { access_log: { file: '-' }, website: { port: 8081 } }. Name
# secrets by files of `extraVolumes`: everybody who may read the pods can read these values.
settings: {}

keys:
  # A Secret of yours with `encryption-key` (32 raw bytes), `access-key-id` and `secret-access-key`.
  # Without it the chart generates one, and keeps it across upgrades and after an uninstall.
  # Required with `helm template` and Argo CD, where the chart cannot see whether a key exists.
  existingSecret: ''
  # A Secret of yours with `access-key-id` and `secret-access-key`, which replace those above.
  adminSecret: ''

tls:
  # false serves plain HTTP, and needs `replicas: 1`: pods join through TLS.
  enabled: true
  # A Secret of the type kubernetes.io/tls. Without it the cluster CA issues the certificates.
  existingSecret: ''

service:
  type: ClusterIP
  port: 8443
  # For LoadBalancer and NodePort. `Local` keeps the address of the client, and `Cluster` replaces it by that
  # of a machine. Default: an existing Service keeps its policy, and a new one gets `Local`.
  externalTrafficPolicy: ''
  # Such as [IPv4, IPv6]. Default: the first family of the Kubernetes cluster. If that is IPv6, an Ingress
  # needs it listed here, because the plain port of the pods otherwise listens on IPv4 only.
  ipFamilies: []
  annotations: {}

ingress:
  enabled: false
  # Required, such as s3.example.org.
  host: ''
  # Also route BUCKET.HOST, for clients that do not use path-style requests.
  virtualHosts: false
  className: ''
  annotations: {}
  # A Secret of the type kubernetes.io/tls for the controller. Without it the public endpoint is http://HOST.
  tlsSecret: ''
  # HTTP opens the plain port 8080 of the pods, and works with every controller. HTTPS uses the Service,
  # and needs the annotations that make your controller connect with TLS.
  backendProtocol: HTTP

metrics:
  # A Secret of yours with `token`. Metrics that name a bucket or an account are served only with it.
  tokenSecret: ''
  # It needs the Prometheus Operator.
  serviceMonitor:
    enabled: false
    # Those by which your Prometheus selects its ServiceMonitors.
    labels: {}
    interval: 30s
    # Default: trust `ca.crt` of the ConfigMap NAME-ca, which you create. Required with tls.existingSecret.
    tlsConfig: {}

# It limits the connections to the pods, not those from them. The pods always reach each other.
networkPolicy:
  enabled: false
  # Who may reach S3, the console, the metrics and websites, in the form of `from`. Default: everybody.
  clients: []
  # Who may reach the plain port for the Ingress controller. Default: the clients.
  proxies: []
  # The address ranges of those proxies, such as that of all pods. On the plain port, and nowhere else, the
  # pods take the address of the client from their X-Forwarded-For.
  proxyAddresses: []
  # Further rules, such as one for clients of the NATS API on port 4222.
  extraRules: []

# Kubernetes refuses a change of these in a StatefulSet. docs/guide/kubernetes.md shows how to make one.
persistence:
  size: 100Gi
  # Default: that of the Kubernetes cluster.
  storageClass: ''
  # Further disks of every pod, such as [{ name: big, size: 4Ti, storageClass: hdd }], each at /mnt/NAME.
  disks: []

# `required` puts every pod on a machine of its own. With `preferred`, the failure of one machine may
# cost several nodes.
antiAffinity: required
# How long a pod that is told to stop waits until the cluster tolerates that.
safeStopWaitSeconds: 600
# Pods, such as [predastore-0], that wait in the container `hold` at their next start instead of running
# their node. See docs/guide/recovery.md#containers-and-pods.
hold: []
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
# Further volumes of the pods, and their mounts, in the form of `volumes` and `volumeMounts`.
extraVolumes: []
extraVolumeMounts: []
