{{- $v := include "redlock.values" . | fromYaml }}
{{- $test := $v.helmTest }}
{{- $prefix := include "redlock.prefix" . }}
{{- $cli := list "/redlock-proxy" "redis-cli" "-e" "-h" (print $prefix "-proxy") }}
{{- if $v.tls.existingSecret }}
{{- /* The chart knows neither the certificate's names nor its CA. */}}
{{- $cli = concat $cli (list "-p" (toJson $v.tls.port) "--tls" "--insecure") }}
{{- else }}
{{- $cli = concat $cli (list "-p" (toJson $v.service.port)) }}
{{- end }}
{{- if $v.tls.authClients }}
{{- $cli = concat $cli (list "--cert" "/run/secrets/tls/tls.crt" "--key" "/run/secrets/tls/tls.key") }}
{{- end }}
{{- with $test.username }}
{{- $cli = concat $cli (list "--user" .) }}
{{- end }}
{{- /*
The image may have no shell, so each step is a container, and scripts turn wrong replies into errors.
Unlike SET, REDLOCK LOCK refuses a key that belongs to the data backend.
*/}}
{{- $acquire := list "REDLOCK" "LOCK" $test.key "$(TOKEN)" (mul $test.ttlSeconds 1000 | toString) }}
{{- $deny := list "EVAL" `if redis.call('SET', KEYS[1], 'rival', 'NX', 'PX', 1000) then return redis.error_reply('ERR a second client acquired the lock') end return 'denied'` "1" $test.key }}
{{- $release := list "EVAL" `if redis.call('GET', KEYS[1]) ~= ARGV[1] then return redis.error_reply('ERR the test does not hold the lock') end return redis.call('DEL', KEYS[1])` "1" $test.key "$(TOKEN)" }}
apiVersion: v1
kind: Pod
metadata:
  {{- include "redlock.metadata" (list . (print $prefix "-test")) | nindent 2 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    {{- toYaml $v.podSecurityContext | nindent 4 }}
  {{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" }}
  {{- with get $v $field }}
  {{- dict $field . | toYaml | nindent 2 }}
  {{- end }}
  {{- end }}
  initContainers:
    {{- include "redlock.testStep" (list . "acquire" (concat $cli $acquire)) | nindent 4 }}
    {{- include "redlock.testStep" (list . "deny" (concat $cli $deny)) | nindent 4 }}
  containers:
    {{- include "redlock.testStep" (list . "release" (concat $cli $release)) | nindent 4 }}
  {{- if $v.tls.authClients }}
  volumes:
    - name: tls
      secret: {secretName: {{ $test.tlsSecret | default $v.tls.existingSecret | quote }}, defaultMode: 0440}
  {{- end }}

{{- /* A container of the test. Arguments: root context, name, command. */}}
{{- define "redlock.testStep" -}}
{{- $root := first . -}}
{{- $v := include "redlock.values" $root | fromYaml -}}
- name: {{ index . 1 }}
  {{- include "redlock.image" (list $v.image $root.Chart.AppVersion) | nindent 2 }}
  command:
    {{- last . | toYaml | nindent 4 }}
  env:
    - name: TOKEN
      valueFrom:
        fieldRef: {fieldPath: metadata.uid}
    - name: REDISCLI_AUTH
      valueFrom:
        {{- with $v.helmTest.passwordSecret }}
        secretKeyRef: {name: {{ quote . }}, key: password}
        {{- else }}
        secretKeyRef: {name: {{ include "redlock.secret" $root | quote }}, key: clients, optional: true}
        {{- end }}
  terminationMessagePolicy: FallbackToLogsOnError
  resources:
    {{- toYaml $v.resources | nindent 4 }}
  securityContext:
    {{- include "redlock.containerSecurityContext" $root | nindent 4 }}
  {{- if $v.tls.authClients }}
  volumeMounts:
    - {name: tls, mountPath: /run/secrets/tls, readOnly: true}
  {{- end }}
{{- end }}
