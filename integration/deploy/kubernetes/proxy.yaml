# The proxies, and the address that lock clients use: redlock-proxy:6379. Before
# it, make the passwords:
#
#     kubectl create secret generic redlock \
#       --from-literal=clients="$(openssl rand -hex 24)" --from-literal=masters="$(openssl rand -hex 24)"
apiVersion: apps/v1
kind: Deployment
metadata:
  name: redlock-proxy
  labels: {app: redlock-proxy}
spec:
  replicas: 2
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  minReadySeconds: 5
  selector:
    matchLabels: {app: redlock-proxy}
  template:
    metadata:
      labels: {app: redlock-proxy}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9100"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # REDLOCK_PROXY_PORT and the like are no settings
      # The drain time, the shutdown timeout of 5 s, and some more. There is no
      # preStop: SIGTERM begins the drain, in which everybody is served while
      # the Service forgets this pod.
      terminationGracePeriodSeconds: 30
      # A proxy and a master that fail together can leave keys blocked. Even so, a node with a
      # master is better than one with another proxy. matchLabelKeys makes a rollout ignore the
      # pods that it replaces; remove it before Kubernetes 1.31.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: redlock-proxy}
                matchLabelKeys: [pod-template-hash]
            - weight: 75
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: redlock-redis}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: redlock-proxy}
          matchLabelKeys: [pod-template-hash]
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: redlock-proxy}
          matchLabelKeys: [pod-template-hash]
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: proxy
          image: redlock-proxy # of your registry, with a version
          env:
            - name: REDLOCK_MASTERS
              value: redlock-redis-0.redlock-redis:6379,redlock-redis-1.redlock-redis:6379,redlock-redis-2.redlock-redis:6379
            - {name: REDLOCK_MASTERS_PASSWORD_FILE, value: /run/secrets/redlock/masters}
            - {name: REDLOCK_REQUIREPASS_FILE, value: /run/secrets/redlock/clients}
            - {name: REDLOCK_METRICS_ADDR, value: "0.0.0.0:9100"}
            - {name: REDLOCK_DRAIN_TIME, value: 15s}
            - {name: REDLOCK_LOG_FORMAT, value: json}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: status, containerPort: 9100}
          startupProbe:
            httpGet: {path: /healthz, port: status}
            periodSeconds: 1
            failureThreshold: 30
          # Ready while the lock quorum or, with --data, the data backend serves.
          # Liveness needs neither: a restart brings no master back.
          readinessProbe:
            httpGet: {path: "/readyz?any", port: status}
            periodSeconds: 2
            failureThreshold: 2
          livenessProbe: # only the kill closes a hung proxy's connections, and its clients' locks are expiring
            httpGet: {path: /healthz, port: status}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
            terminationGracePeriodSeconds: 2 # a hung proxy cannot drain
          resources:
            requests: {cpu: 250m, memory: 128Mi}
            # No limit of CPU: a proxy that is held up misses its deadlines.
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: passwords, mountPath: /run/secrets/redlock, readOnly: true}
      volumes:
        - name: passwords
          secret: {secretName: redlock, defaultMode: 0440}
---
apiVersion: v1
kind: Service
metadata:
  name: redlock-proxy
  labels: {app: redlock-proxy}
spec:
  # ClientIP would keep clients on a failed node. See "Client affinity" in docs/platforms.md.
  sessionAffinity: None
  selector: {app: redlock-proxy}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: redlock-proxy
spec:
  maxUnavailable: 1 # minAvailable would let a single replica block a node drain
  selector:
    matchLabels: {app: redlock-proxy}
