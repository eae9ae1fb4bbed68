# Three masters, addressed one by one: redlock-redis-0.redlock-redis:6379 and so
# on. They are no replicas of each other; nothing fails over.
apiVersion: v1
kind: ConfigMap
metadata:
  name: redlock-redis
  labels: {app: redlock-redis}
data:
  redis.conf: |
    # These make a master durable. If it restarts alone, it is still resynchronized before it votes.
    save ""
    appendonly yes
    appendfsync always
    no-appendfsync-on-rewrite no
    # Each start rewrites the AOF. An older Redis can replay commands, but cannot read a newer RDB.
    aof-use-rdb-preamble no
    # Locks are small. What does not fit must be refused, never evicted; the
    # container may use twice as much, for rewriting the file.
    maxmemory 256mb
    maxmemory-policy noeviction
---
apiVersion: v1
kind: Service
metadata:
  name: redlock-redis
  labels: {app: redlock-redis}
spec:
  clusterIP: None # a name for each pod
  # The proxy decides who votes; it looks at masters that are not ready, too.
  publishNotReadyAddresses: true
  selector: {app: redlock-redis}
  ports:
    - {name: redis, port: 6379}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: redlock-redis
  labels: {app: redlock-redis}
spec:
  serviceName: redlock-redis
  replicas: 3
  # A rollout restarts the next master when the one before is ready.
  # Never delete a pod by force: the proxy cannot see two servers with one name.
  podManagementPolicy: Parallel # only for the first start and for scaling
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 10
  selector:
    matchLabels: {app: redlock-redis}
  template:
    metadata:
      labels: {app: redlock-redis}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity: # two masters on one machine are one master
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: redlock-redis}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: redlock-redis}
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: redis
          image: redis:8 # set a minor version: a node's older image may not load a newer one's files
          command: ["redis-server"]
          args: ["/etc/redis/redis.conf", "--requirepass", "$(REDISCLI_AUTH)"]
          env:
            - name: REDISCLI_AUTH # redis-cli's name for it
              valueFrom:
                secretKeyRef: {name: redlock, key: masters}
          ports:
            - {name: redis, containerPort: 6379}
          # It fails while Redis loads the AOF, which can take a while. The rewrite removes a write
          # that a power cut has torn, which would break the next start.
          startupProbe:
            exec: {command: ["redis-cli", "-e", "bgrewriteaof"]}
            periodSeconds: 2
            timeoutSeconds: 5 # the command waits for several fsyncs
            failureThreshold: 150
          readinessProbe: # see "Master readiness" in docs/platforms.md
            exec:
              command:
                - redis-cli
                - -e
                - eval
                - |
                  -- Proxies cannot update the mark of a master that rejects writes. This write stores nothing.
                  local write = redis.pcall('SET', KEYS[1] .. ':probe', '', 'XX')
                  if write and write.err then return redis.error_reply('UNREADY ' .. write.err) end
                  local info = redis.call('INFO', 'server', 'commandstats')
                  local mark = redis.call('GET', KEYS[1])
                  if mark == info:match('run_id:(%x+)') then return 'ready' end
                  if mark == 'no' then return redis.error_reply('UNREADY see REDLOCK STATUS on a proxy') end
                  -- Every proxy loads its scripts when it connects, and writes to every member.
                  if info:find('cmdstat_script|load', 1, true) and redis.call('DBSIZE') == 0 then return 'not a member' end
                  if tonumber(info:match('uptime_in_seconds:(%d+)')) >= tonumber(ARGV[1]) then return 'not marked' end
                  return redis.error_reply('UNREADY waiting for a proxy')
                - "1"
                - "redlock-proxy:{}:ready"
                - "60" # seconds to wait for a proxy
            periodSeconds: 2
            timeoutSeconds: 2
            successThreshold: 3 # gives a proxy that has just connected time to write the mark
            failureThreshold: 1
          livenessProbe: # slow is no reason for a restart
            tcpSocket: {port: redis}
            periodSeconds: 10
            failureThreshold: 6
          resources:
            requests: {cpu: 250m, memory: 512Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/redis}
      volumes:
        - name: config
          configMap: {name: redlock-redis}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 2Gi} # at least five times maxmemory, for the AOF and its rewrite
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: redlock-redis
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: redlock-redis}
---
# Nobody but the proxies talks to the masters. The rule names no port, because a service mesh uses its own.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: redlock-redis
spec:
  podSelector:
    matchLabels: {app: redlock-redis}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app: redlock-proxy}
