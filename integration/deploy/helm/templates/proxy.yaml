{{- $v := include "redlock.values" . | fromYaml }}
{{- include "redlock.validateKeys" . }}
{{- include "redlock.validate" $v }}
{{- $prefix := include "redlock.prefix" . }}
{{- $name := print $prefix "-proxy" }}
{{- $replicas := dig "replicaCount" $v.replicas $v }}
{{- $ports := (include "redlock.ports" $v | fromYaml).ports }}
{{- $secrets := dict "tls" $v.tls.existingSecret "acl" $v.acl.existingSecret "masters-tls" $v.masters.tls.existingSecret }}
{{- /* With these keys, a rollout ignores the pods that it replaces. Kubernetes 1.31 enabled them for affinity. */}}
{{- $revision := ternary (dict "matchLabelKeys" (list "pod-template-hash")) dict (semverCompare ">=1.31-0" .Capabilities.KubeVersion.Version) }}
{{- if not $v.affinity }}
{{- $_ := set $v "affinity" (include "redlock.proxyAffinity" (list $v $prefix $revision) | fromYaml) }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "redlock.metadata" (list . $name) | nindent 2 }}
spec:
  replicas: {{ toJson $replicas }}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  minReadySeconds: 5
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      labels:
        {{- merge (dict "app" $name) $v.podLabels | toYaml | nindent 8 }}
      annotations:
        {{- merge (dict) $v.podAnnotations (dict "prometheus.io/scrape" (not $v.podMonitor.enabled | toString) "prometheus.io/port" "9100") | toYaml | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ $v.terminationGracePeriodSeconds }}
      {{- with $v.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- include "redlock.scheduling" (list $v $name $revision "kubernetes.io/hostname" "topology.kubernetes.io/zone") | nindent 6 }}
      securityContext:
        {{- toYaml $v.podSecurityContext | nindent 8 }}
      containers:
        - name: proxy
          {{- include "redlock.image" (list $v.image .Chart.AppVersion) | nindent 10 }}
          env:
            {{- include "redlock.env" (list $v .Release.Namespace $prefix) | nindent 12 }}
          {{- with $v.envFrom }}
          envFrom:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            {{- range $ports }}
            - {name: {{ .name }}, containerPort: {{ .container }}}
            {{- end }}
            - {name: status, containerPort: 9100}
          startupProbe:
            httpGet: {path: /healthz, port: status}
            periodSeconds: 1
            failureThreshold: 30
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
            {{- toYaml $v.resources | nindent 12 }}
          securityContext:
            {{- include "redlock.containerSecurityContext" . | nindent 12 }}
          volumeMounts:
            - {name: passwords, mountPath: /run/secrets/redlock, readOnly: true}
            {{- range $volume, $secret := $secrets }}
            {{- if $secret }}
            - {name: {{ $volume }}, mountPath: /run/secrets/{{ $volume }}, readOnly: true}
            {{- end }}
            {{- end }}
            {{- with $v.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- range $volume, $secret := set $secrets "passwords" (include "redlock.secret" .) }}
        {{- if $secret }}
        - name: {{ $volume }}
          secret: {secretName: {{ quote $secret }}, defaultMode: 0440}
        {{- end }}
        {{- end }}
        {{- with $v.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "redlock.metadata" (list . $name) | nindent 2 }}
  {{- with $v.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- if ne $v.service.type "ClusterIP" }}
  type: {{ $v.service.type }}
  {{- end }}
  sessionAffinity: {{ $v.service.sessionAffinity | default "None" }}
  selector: {app: {{ $name }}}
  ports:
    {{- range $ports }}
    - {name: {{ .name }}, port: {{ .service }}, targetPort: {{ .name }}}
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "redlock.metadata" (list . $name) | nindent 2 }}
spec:
  maxUnavailable: 1 # minAvailable would let a single replica block a node drain
  selector:
    matchLabels: {app: {{ $name }}}
{{- if $v.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "redlock.metadata" (list . $name) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {app: {{ $name }}}
  policyTypes: [Ingress]
  ingress:
    - ports:
        {{- range $ports }}
        - {port: {{ .container }}}
        {{- end }}
      {{- with $v.networkPolicy.clientsFrom }}
      from:
        {{- toYaml . | nindent 8 }}
        - podSelector: # a proxy probes a peer whose heartbeats have stopped
            matchLabels: {app: {{ $name }}}
        - podSelector: # helm test
            matchLabels: {app: {{ $prefix }}-test}
      {{- end }}
    {{- /* A rule with an empty "from" would admit everyone. */}}
    {{- with $v.networkPolicy.statusFrom }}
    - ports:
        - {port: 9100}
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
