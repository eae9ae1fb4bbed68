{{/*
The values, as YAML. `helm upgrade --reuse-values` replaces this chart's defaults
with the installed chart's. If keys are missing for that reason, merge the defaults
back in. Merging unconditionally would restore keys that the user set to null,
so that is done only for the sections added after 0.3.0.
*/}}
{{- define "redlock.values" -}}
{{- $defaults := .Files.Get "files/defaults.yaml" | fromYaml -}}
{{- $v := deepCopy .Values -}}
{{- range $key := list "sentinel" "cluster" "networkPolicy" "helmTest" -}}
{{- $_ := set $v $key (mergeOverwrite (get $defaults $key) (get $v $key | default dict)) -}}
{{- end -}}
{{- if not (and (hasKey $v "fullnameOverride") (hasKey $v "envFrom")) -}}
{{- $v = mergeOverwrite $defaults $v -}}
{{- end -}}
{{- toYaml $v -}}
{{- end -}}

{{/*
The prefix of all names. It is "redlock" unless the cluster shows a conflict, so an
existing release keeps its names and volumes even when rendered offline. A release
that once chose its own prefix keeps it after the other release is removed.
*/}}
{{- define "redlock.prefix" -}}
{{- $own := print "redlock-" .Release.Name -}}
{{- if or (gt (len $own) 46) (contains "." $own) -}}
{{- $own = print ($own | replace "." "-" | trunc 37) "-" (sha256sum $own | trunc 8) -}}
{{- end -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride -}}
{{- else if eq (include "redlock.owner" (list . $own)) .Release.Name -}}
{{- $own -}}
{{- else if has (include "redlock.owner" (list . "redlock")) (list "" .Release.Name) -}}
redlock
{{- else -}}
{{- $own -}}
{{- end -}}
{{- end -}}

{{/* The release that uses a prefix, if any. Arguments: root context, prefix. */}}
{{- define "redlock.owner" -}}
{{- lookup "v1" "Service" (first .).Release.Namespace (print (last .) "-proxy") | dig "metadata" "annotations" "meta.helm.sh/release-name" "" -}}
{{- end -}}

{{- define "redlock.secret" -}}
{{- .Values.existingSecret | default (include "redlock.prefix" .) -}}
{{- end -}}

{{/* The Prometheus job. The alert RedlockProxyDown matches "redlock" in it. */}}
{{- define "redlock.job" -}}
redlock/{{ .Release.Namespace }}/{{ .Release.Name }}
{{- end -}}

{{/*
An object's name and labels. Arguments: root context, name. Selectors are immutable,
so they use only the label "app".
*/}}
{{- define "redlock.metadata" -}}
{{- $root := first . -}}
name: {{ last . }}
labels:
  app: {{ last . }}
  app.kubernetes.io/name: {{ $root.Chart.Name }}
  app.kubernetes.io/instance: {{ quote $root.Release.Name }}
  app.kubernetes.io/version: {{ $root.Chart.AppVersion | replace "+" "_" | quote }}
  app.kubernetes.io/managed-by: {{ $root.Release.Service }}
  helm.sh/chart: {{ print $root.Chart.Name "-" $root.Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* A container's image fields. Arguments: image (string or map), default tag. */}}
{{- define "redlock.image" -}}
{{- $image := first . -}}
{{- if kindIs "string" $image -}}
{{- $image = dict "repository" $image -}}
{{- end -}}
{{- $reference := required "image.repository is required" $image.repository -}}
{{- /* A colon before the last slash is a registry's port, not a tag. */ -}}
{{- if not (contains ":" (base $reference)) -}}
{{- $reference = print $reference ":" (include "redlock.string" ($image.tag | default (last .))) -}}
{{- end -}}
image: {{ list $reference $image.digest | compact | join "@" | quote }}
{{- with $image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end -}}
{{- end -}}

{{/* A value as a string: 1000000, not 1e+06. */}}
{{- define "redlock.string" -}}
{{- ternary . (toJson .) (kindIs "string" .) -}}
{{- end -}}

{{/*
A pod's scheduling fields. Arguments: its values, its name, further fields of the default
constraints, their topology keys.
*/}}
{{- define "redlock.scheduling" -}}
{{- $values := first . -}}
{{- $name := index . 1 -}}
{{- $fields := index . 2 -}}
topologySpreadConstraints:
{{- with $values.topologySpreadConstraints }}
  {{- toYaml . | nindent 2 }}
{{- else }}
  {{- range slice . 3 }}
  - maxSkew: 1
    topologyKey: {{ . }}
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {app: {{ $name }}}
    {{- with $fields }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- end }}
{{- end }}
{{- range $field := list "priorityClassName" "nodeSelector" "tolerations" "affinity" }}
{{- with get $values $field }}
{{ dict $field . | toYaml }}
{{- end }}
{{- end }}
{{- end -}}

{{/*
The proxies' default affinity. A node with a master is better than one with another proxy.
Arguments: values, prefix, further fields of the term that selects proxies.
*/}}
{{- define "redlock.proxyAffinity" -}}
{{- $v := first . -}}
{{- $prefix := index . 1 -}}
podAntiAffinity:
  preferredDuringSchedulingIgnoredDuringExecution:
    - weight: 100
      podAffinityTerm:
        topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels: {app: {{ $prefix }}-proxy}
        {{- with last . }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- if not (or $v.masters.external ($v.env).REDLOCK_MASTERS) }}
    - weight: 75
      podAffinityTerm:
        topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels: {app: {{ $prefix }}-redis}
    {{- end }}
{{- end -}}

{{- define "redlock.containerSecurityContext" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end -}}

{{- define "redlock.onePerNode" -}}
requiredDuringSchedulingIgnoredDuringExecution:
  - topologyKey: kubernetes.io/hostname
    labelSelector:
      matchLabels: {app: {{ . }}}
{{- end -}}
