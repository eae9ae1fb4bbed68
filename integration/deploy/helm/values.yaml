# Unknown keys within a section are rejected. At the top level they cause a warning, except
# global, enabled (a parent chart's condition) and x-* (for YAML anchors).
# Quote passwords and tags: YAML reads 012345 as 5349, 7.0 as 7.

# Prefix of every object name: PREFIX-proxy, PREFIX-redis and the Secret PREFIX.
# The default is "redlock", or "redlock-RELEASE" if another release in the namespace
# already uses that. Tools that render without cluster access (Argo CD, helm
# template) cannot detect another release: set it for the second one.
# Never change it on an installed release: the masters would get new, empty volumes.
fullnameOverride: ""

# A string such as registry.example.com/redlock-proxy:1.2 also works.
image:
  repository: redlock-proxy
  tag: "" # default: the chart's appVersion
  digest: ""
  pullPolicy: ""
imagePullSecrets: [] # for proxies and masters: [{name: my-registry}]

replicas: 2 # replicaCount is an alias

# Patterns of the string locks that must stay usable when a node or zone fails, such as ["leader:*"].
# They cost more round trips, CPU time and memory. See docs/consensus.md.
consensusKeys: []

# Proxy settings by environment variable, such as REDLOCK_MAX_TTL: 1h. They override
# the chart's own. REDLOCK_MASTERS has the same effect as masters.external.
# For a data backend, write the patterns as one string:
#   {REDLOCK_DATA: "redis://cache:6379", REDLOCK_LOCK_KEYS: "lock:*,job:*"}
# On a running system, a rollout can add a pattern that no client uses yet to REDLOCK_LOCK_KEYS. Any other change
# of it or of REDLOCK_DATA_KEYS needs a migration; see docs/migration.md.
env: {}
extraEnv: [] # Kubernetes EnvVar entries, for valueFrom
envFrom: []
extraVolumes: []
extraVolumeMounts: []

# Passwords come from a Secret with the keys "clients" and "masters". The chart
# generates one and keeps it across upgrades. Tools that render without cluster
# access would regenerate it on every sync: use existingSecret with them.
createSecret: true
existingSecret: ""

# Users from a Redis ACL file, instead of the "clients" password.
acl:
  existingSecret: ""
  key: users.acl

# TLS for clients, from a kubernetes.io/tls Secret.
tls:
  existingSecret: ""
  port: 6380
  authClients: false # require client certificates signed by the Secret's ca.crt
  only: false # close the plaintext port

service:
  type: ClusterIP
  port: 6379
  annotations: {}
  # The default is None, which spreads the connections. ClientIP keeps each client on one proxy,
  # which saves rounds, but also for about 50 s after that proxy's node has failed.
  # See "Client affinity" in docs/platforms.md.
  sessionAffinity: ""

# Adds a port for Redis Sentinel clients to the Service. They are then directed to a
# pod's IP address, so they must be able to reach pods. The port needs no password;
# to require the clients' one, add to env:
#   REDLOCK_SENTINEL_PASSWORD_FILE: /run/secrets/redlock/clients
sentinel:
  enabled: false
  port: 26379
  name: mymaster

# Adds a port for Redis Cluster clients to the Service, as their seed address. They then
# connect to each pod's IP address, so they must be able to reach pods. It takes the
# clients' password, and uses TLS if tls.only is set.
cluster:
  enabled: false
  port: 7000

# Restricts connections to the proxies, if the cluster's network plugin enforces
# policies. Both lists take NetworkPolicy peers, such as
#   - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
# The rules name ports, so they block the clients of a service mesh. See "Service meshes" in docs/platforms.md.
networkPolicy:
  enabled: false
  statusFrom: [] # port 9100: metrics and health checks; default: no pod
  clientsFrom: [] # the other ports; default: everyone, even where another policy denies all

# The proxy sizes its heap and client buffers from the memory limit. Avoid a CPU
# limit: a throttled proxy misses its deadlines.
resources:
  requests: {cpu: 250m, memory: 128Mi}
  limits: {memory: 1Gi}

# Must exceed REDLOCK_DRAIN_TIME (15s) plus REDLOCK_SHUTDOWN_TIMEOUT (5s).
terminationGracePeriodSeconds: 30
podAnnotations: {}
podLabels: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile: {type: RuntimeDefault}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {} # replaces the default, which prefers nodes without another proxy or a master
topologySpreadConstraints: [] # default: spread over nodes and zones where possible

masters:
  # Your own masters, as host:port or URLs. If set, the chart deploys none.
  external: []
  # For external masters: log in with the Secret's "masters" password.
  usePassword: true
  # For external rediss:// masters: a Secret with ca.crt.
  tls:
    existingSecret: ""
    clientCertificate: false # present the Secret's tls.crt and tls.key

  # The remaining values configure the masters that the chart deploys.
  # Choose count and storage at installation: the membership record fixes the
  # count, and Kubernetes does not update a StatefulSet's volume claims.
  count: 3
  storage:
    size: 2Gi # at least five times maxmemory, for the AOF and its rewrite
    storageClass: ""
  image: # must provide redis-server and redis-cli
    repository: redis
    # Set a minor version, such as "8.8". With "8", a node can have an older image in its cache,
    # and a Redis before 8.4 cannot replay the AOF of a later one.
    tag: "8"
    digest: ""
    pullPolicy: ""
  # maxmemory is half of the memory limit, because an AOF rewrite can double the memory in use.
  # It is at most 256mb, also without a limit. For more, raise the limit and the volume too:
  # [--maxmemory, 1gb] needs a limit of 2Gi and a storage.size of 5Gi.
  extraArgs: [] # for redis-server
  resources:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {memory: 512Mi}
  podAnnotations: {}
  podLabels: {}
  podSecurityContext:
    runAsNonRoot: true
    runAsUser: 999
    runAsGroup: 999
    fsGroup: 999
    seccompProfile: {type: RuntimeDefault}
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  onePerNode: true # turn off only on a test cluster
  affinity: {} # a podAntiAffinity here replaces onePerNode
  topologySpreadConstraints: [] # default: spread over zones where possible

# "helm test" acquires this lock through the Service, is denied a second time, and releases it.
helmTest:
  key: redlock-helm-test # with REDLOCK_DATA, choose a name that matches REDLOCK_LOCK_KEYS
  ttlSeconds: 30 # at most REDLOCK_MAX_TTL; two containers must start within it
  username: "" # with acl, a user who may run REDLOCK LOCK, EVAL, SET, GET and DEL on the key
  passwordSecret: "" # a Secret with the key "password"; default: the clients' password
  tlsSecret: "" # with tls.authClients, a client certificate; default: the proxies' own

# These two require the Prometheus Operator.
podMonitor:
  enabled: false
  interval: 15s
  labels: {}
  basicAuth: {} # with REDLOCK_METRICS_PASSWORD
prometheusRule:
  enabled: false
  labels: {}
