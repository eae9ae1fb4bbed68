{{/* Rejects combinations that the schema cannot explain well. Argument: values. */}}
{{- define "redlock.validate" -}}
{{- include "redlock.validateEnv" . }}
{{- include "redlock.validatePorts" . }}
{{- if and (or .tls.only .tls.authClients) (not .tls.existingSecret) }}
{{- fail "tls.only and tls.authClients require tls.existingSecret" }}
{{- end }}
{{- if and .masters.external (.env).REDLOCK_MASTERS }}
{{- fail "set either masters.external or env.REDLOCK_MASTERS, not both" }}
{{- end }}
{{- if and .masters.external .masters.usePassword .createSecret (not .existingSecret) }}
{{- fail "external masters do not know a generated password: set existingSecret, or masters.usePassword=false" }}
{{- end }}
{{- if and .masters.tls.existingSecret (not (or .masters.external (.env).REDLOCK_MASTERS)) }}
{{- fail "masters.tls requires masters.external: the chart's own masters do not use TLS" }}
{{- end }}
{{- end -}}

{{/*
Rejects a top-level key that differs from a known one only in case or a plural s. Other
unknown keys can hold YAML anchors or a parent chart's condition. Argument: root context.
*/}}
{{- define "redlock.validateKeys" -}}
{{- range $known := append (.Files.Get "files/defaults.yaml" | fromYaml | keys) "replicaCount" }}
{{- range $key, $_ := omit $.Values $known }}
{{- if eq (lower $key | trimSuffix "s") (lower $known | trimSuffix "s") }}
{{- fail (printf "unknown key '%s': write %s, or x-%s if it only holds a YAML anchor" $key $known $key) }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/*
Lists, maps and null are rendered as JSON, which the proxy reads only in $lists. It also runs
with a text such as "null" in $optional: as a name, as a pattern, or while the feature is off.
*/}}
{{- define "redlock.validateEnv" -}}
{{- $lists := list "REDLOCK_MASTERS" "REDLOCK_WAIT" "REDLOCK_CONSENSUS_KEYS" "REDLOCK_UNIQUE_TOKENS" "REDLOCK_METRICS_KEYS" "REDLOCK_LOG_LOCKS" "REDLOCK_TLS_PROTOCOLS" }}
{{- $optional := "^REDLOCK_(UNIQUE_TOKENS|LOG_LOCKS|QUORUM_NAME|SENTINEL_(NAME|USER|PASSWORD_FILE)|TLS_.*_FILE|DATA_(PASSWORD|TLS_CA_CERT_FILE))$" }}
{{- $ignored := list "REDLOCK_VERSION" "REDLOCK_HELP" "REDLOCK_PRINT_CONFIG" }}
{{- range $name, $value := .env }}
{{- if and (eq $name "REDLOCK_MASTERS") (not $value) }}
{{- /* Empty in any form selects the chart's own masters. */}}
{{- else if or (not (hasPrefix "REDLOCK_" $name)) (has $name $ignored) (and (not $value) (regexMatch $optional $name)) }}
{{- else if kindIs "invalid" $value }}
{{- fail (printf "env.%s has no value: give one, write \"\" for an empty one, or remove it" $name) }}
{{- else if and (kindIs "slice" $value) (has $name (list "REDLOCK_LOCK_KEYS" "REDLOCK_DATA_KEYS")) }}
{{- /* Joining it would change which keys are locks in the middle of a rollout. */}}
{{- fail (printf "env.%s is a list: write %q. On a running system this changes which keys are locks: run REDLOCK MOVE DATA first, as in docs/migration.md" $name (join "," $value)) }}
{{- else if and (kindIs "slice" $value) (not (has $name $lists)) }}
{{- fail (printf "env.%s is a list: write one quoted string" $name) }}
{{- else if kindIs "map" $value }}
{{- fail (printf "env.%s is a map: write one quoted string, or use extraEnv for valueFrom" $name) }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "redlock.validatePorts" -}}
{{- $used := dict }}
{{- range $port := (include "redlock.ports" . | fromYaml).ports }}
{{- with get $used (toString $port.service) }}
{{- fail (printf "%s must differ from %s" $port.value .) }}
{{- end }}
{{- $_ := set $used (toString $port.service) $port.value }}
{{- end }}
{{- $env := merge (dict) (.env | default dict) }}
{{- range .extraEnv }}
{{- $_ := set $env (toString .name) true }}
{{- end }}
{{- range $section := list "sentinel" "cluster" }}
{{- $variable := printf "REDLOCK_%s_LISTEN" (upper $section) }}
{{- if and (hasKey $env $variable) (or (get $ $section).enabled $.networkPolicy.enabled) }}
{{- fail (printf "remove %s and use %s.enabled: the Service and the network policy must know the port" $variable $section) }}
{{- end }}
{{- end }}
{{- if .networkPolicy.enabled }}
{{- if and $env.REDLOCK_TLS_PORT (not .tls.existingSecret) }}
{{- fail "remove REDLOCK_TLS_PORT and use tls.existingSecret: the network policy must know the port" }}
{{- end }}
{{- if and .podMonitor.enabled (not .networkPolicy.statusFrom) }}
{{- fail "the network policy would block Prometheus: list it in networkPolicy.statusFrom" }}
{{- end }}
{{- end }}
{{- end -}}

{{/*
One line for each value that is valid, but may not do what was meant. No line shows
a password. Argument: root context.
*/}}
{{- define "redlock.warnings" -}}
{{- $v := include "redlock.values" . | fromYaml }}
{{- $defaults := .Files.Get "files/defaults.yaml" | fromYaml }}
{{- range $key, $_ := omit $v "global" "enabled" "replicaCount" }}
{{- if not (or (hasKey $defaults $key) (hasPrefix "x-" $key)) }}
WARNING: {{ $key }} is not a value of this chart, and is ignored.
{{- end }}
{{- end }}
{{- range $name, $value := $v.env }}
{{- if and (kindIs "invalid" $value) (ne $name "REDLOCK_MASTERS") }}
WARNING: env.{{ $name }} has no value, so the proxy gets the text "null".
{{- else if and (regexMatch "(PASS|PASSWORD|USER|NAME|APPLICATION)$" $name) (not (kindIs "string" $value)) }}
WARNING: env.{{ $name }} is not a string. Quote it: YAML reads 012345 as 5349, and yes as true.
{{- end }}
{{- end }}
{{- include "redlock.imageWarnings" (list "image" $v.image $defaults.image.tag) }}
{{- include "redlock.imageWarnings" (list "masters.image" $v.masters.image $defaults.masters.image.tag) }}
{{- if and (hasKey $v "replicaCount") (not (has (toJson $v.replicas) (list "null" (toJson $defaults.replicas) (toJson $v.replicaCount)))) }}
WARNING: replicas is ignored, because replicaCount is set.
{{- end }}
{{- if and (not $v.networkPolicy.enabled) (or $v.networkPolicy.statusFrom $v.networkPolicy.clientsFrom) }}
WARNING: networkPolicy restricts nothing, because networkPolicy.enabled is false.
{{- end }}
{{- if not (or $v.masters.external ($v.env).REDLOCK_MASTERS) }}
{{- include "redlock.memoryWarnings" $v.masters }}
{{- include "redlock.storageWarnings" $v.masters }}
{{- end }}
{{- end -}}

{{/* Arguments: the image's key, its value, its default tag. */}}
{{- define "redlock.imageWarnings" -}}
{{- $key := first . }}
{{- $image := index . 1 }}
{{- if and (kindIs "map" $image) (hasKey $image "tag") }}
{{- $tag := include "redlock.string" $image.tag }}
{{- if and (contains ":" (base ($image.repository | default ""))) (not (has $tag (list "" (last .)))) }}
WARNING: {{ $key }}.tag is ignored, because {{ $key }}.repository has a tag or a digest.
{{- else if not (kindIs "string" $image.tag) }}
WARNING: {{ $key }}.tag was read as the number {{ $tag }}. Quote it: YAML reads 7.0 as 7.
{{- end }}
{{- end }}
{{- end -}}
