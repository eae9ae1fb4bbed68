{{/* The environment that the chart derives from its values. Arguments: values, namespace, prefix. */}}
{{- define "redlock.settings" -}}
{{- $v := first . }}
{{- $prefix := last . }}
{{- $env := $v.env | default dict }}
{{- $masters := $v.masters.external | default list }}
{{- $external := or $masters $env.REDLOCK_MASTERS }}
{{- if not $external }}
{{- range until (int $v.masters.count) }}
{{- $masters = append $masters (printf "%s-redis-%d.%s-redis:6379" $prefix . $prefix) }}
{{- end }}
{{- end }}
REDLOCK_MASTERS: {{ join "," $masters | quote }}
REDLOCK_METRICS_ADDR: 0.0.0.0:9100
REDLOCK_DRAIN_TIME: 15s
REDLOCK_LOG_FORMAT: json
{{- with $v.consensusKeys }}
REDLOCK_CONSENSUS_KEYS: {{ toJson . | quote }}
{{- end }}

{{- if or $v.masters.usePassword (not $external) }}
REDLOCK_MASTERS_PASSWORD_FILE: /run/secrets/redlock/masters
{{- end }}
{{- if $v.masters.tls.existingSecret }}
REDLOCK_MASTERS_TLS_CA_CERT_FILE: /run/secrets/masters-tls/ca.crt
{{- if $v.masters.tls.clientCertificate }}
REDLOCK_MASTERS_TLS_CERT_FILE: /run/secrets/masters-tls/tls.crt
REDLOCK_MASTERS_TLS_KEY_FILE: /run/secrets/masters-tls/tls.key
{{- end }}
{{- end }}

{{- if $v.acl.existingSecret }}
REDLOCK_ACLFILE: {{ print "/run/secrets/acl/" $v.acl.key | quote }}
{{- else }}
REDLOCK_REQUIREPASS_FILE: /run/secrets/redlock/clients
{{- end }}

{{- if $v.tls.existingSecret }}
REDLOCK_TLS_PORT: 0.0.0.0:6380
REDLOCK_TLS_CERT_FILE: /run/secrets/tls/tls.crt
REDLOCK_TLS_KEY_FILE: /run/secrets/tls/tls.key
REDLOCK_TLS_AUTH_CLIENTS: {{ ternary "yes" "no" $v.tls.authClients | quote }}
{{- if $v.tls.authClients }}
REDLOCK_TLS_CA_CERT_FILE: /run/secrets/tls/ca.crt
{{- end }}
{{- if $v.tls.only }}
REDLOCK_LISTEN: "off"
{{- end }}
{{- end }}

{{- if $v.sentinel.enabled }}
REDLOCK_SENTINEL_LISTEN: 0.0.0.0:26379
REDLOCK_SENTINEL_NAME: {{ quote $v.sentinel.name }}
{{- end }}
{{- if $v.cluster.enabled }}
REDLOCK_CLUSTER_LISTEN: 0.0.0.0:7000
REDLOCK_CLUSTER_NAME: {{ print $prefix "." (index . 1) | quote }}
{{- end }}
{{- end -}}

{{/* The ports for clients, under the key "ports". Argument: values. */}}
{{- define "redlock.ports" -}}
ports:
{{- if not .tls.only }}
  - {name: redis, container: 6379, service: {{ toJson .service.port }}, value: service.port}
{{- end }}
{{- if .tls.existingSecret }}
  - {name: tls, container: 6380, service: {{ toJson .tls.port }}, value: tls.port}
{{- end }}
{{- if .sentinel.enabled }}
  - {name: sentinel, container: 26379, service: {{ toJson .sentinel.port }}, value: sentinel.port}
{{- end }}
{{- if .cluster.enabled }}
  - {name: cluster, container: 7000, service: {{ toJson .cluster.port }}, value: cluster.port}
{{- end }}
{{- end -}}

{{/* The proxy's env list. Arguments: values, namespace, prefix. */}}
{{- define "redlock.env" -}}
{{- $v := first . }}
{{- $derived := include "redlock.settings" . | fromYaml }}
{{- $given := $v.env | default dict }}
{{- /* An empty list would give every replica its own embedded masters. */}}
{{- if not $given.REDLOCK_MASTERS }}
{{- $given = omit $given "REDLOCK_MASTERS" }}
{{- end }}
{{- $list := $v.extraEnv | default list }}
{{- $names := keys $given }}
{{- range $list }}
{{- $names = append $names .name }}
{{- end }}
{{- range $name, $value := $derived }}
{{- if not (has $name $names) }}
{{- $list = append $list (dict "name" $name "value" $value) }}
{{- end }}
{{- end }}
{{- range $name, $value := $given }}
{{- $list = append $list (dict "name" $name "value" (include "redlock.string" $value)) }}
{{- end }}
{{- toYaml $list }}
{{- end -}}
