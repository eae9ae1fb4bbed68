{{- $v := include "redlock.values" . | fromYaml }}
{{- $m := $v.masters }}
{{- if not (or $m.external ($v.env).REDLOCK_MASTERS) }}
{{- $prefix := include "redlock.prefix" . }}
{{- $name := print $prefix "-redis" }}
{{- if and $m.onePerNode (not ($m.affinity).podAntiAffinity) }}
{{- $_ := set $m "affinity" (merge (dict "podAntiAffinity" (include "redlock.onePerNode" $name | fromYaml)) $m.affinity) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "redlock.metadata" (list . $name) | nindent 2 }}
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
    maxmemory {{ include "redlock.maxmemory" $m }}
    maxmemory-policy noeviction
---
apiVersion: v1
kind: Service
metadata:
  {{- include "redlock.metadata" (list . $name) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: {{ $name }}}
  ports:
    - {name: redis, port: 6379}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "redlock.metadata" (list . $name) | nindent 2 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ $m.count }}
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 10
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      labels:
        {{- merge (dict "app" $name) $m.podLabels | toYaml | nindent 8 }}
      {{- with $m.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      {{- with $v.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- include "redlock.scheduling" (list $m $name dict "topology.kubernetes.io/zone") | nindent 6 }}
      securityContext:
        {{- toYaml $m.podSecurityContext | nindent 8 }}
      containers:
        - name: redis
          {{- include "redlock.image" (list $m.image "8") | nindent 10 }}
          command: ["redis-server"]
          args:
            - /etc/redis/redis.conf
            - --requirepass
            - $(REDISCLI_AUTH)
            {{- range $m.extraArgs }}
            - {{ include "redlock.string" . | quote }}
            {{- end }}
          env:
            - name: REDISCLI_AUTH
              valueFrom:
                secretKeyRef: {name: {{ include "redlock.secret" . | quote }}, key: masters}
          ports:
            - {name: redis, containerPort: 6379}
          startupProbe: # the rewrite removes a torn write; see "Persistence" in docs/deployment.md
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
          livenessProbe:
            tcpSocket: {port: redis}
            periodSeconds: 10
            failureThreshold: 6
          resources:
            {{- toYaml $m.resources | nindent 12 }}
          securityContext:
            {{- include "redlock.containerSecurityContext" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/redis}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: {{ quote $m.storage.size }}}
        {{- with $m.storage.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "redlock.metadata" (list . $name) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: {{ $name }}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "redlock.metadata" (list . $name) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {app: {{ $name }}}
  policyTypes: [Ingress]
  ingress: # names no port, because a service mesh uses its own
    - from:
        - podSelector:
            matchLabels: {app: {{ $prefix }}-proxy}
{{- end }}
