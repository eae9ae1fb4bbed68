{{- $v := include "redlock.values" . | fromYaml }}
{{- $name := print (include "redlock.prefix" .) "-proxy" }}
{{- $metadata := include "redlock.metadata" (list . $name) | fromYaml }}
{{- $job := include "redlock.job" . }}
{{- if $v.podMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- merge (dict "labels" $v.podMonitor.labels) $metadata | toYaml | nindent 2 }}
spec:
  selector:
    matchLabels: {app: {{ $name }}}
  podMetricsEndpoints:
    - port: status
      interval: {{ quote $v.podMonitor.interval }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ $job }}}
      {{- with $v.podMonitor.basicAuth }}
      basicAuth:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- if $v.prometheusRule.enabled }}
{{- $alerts := .Files.Get "files/alerts.yml" | fromYaml }}
{{- /* Where the job is known, alert only on this release. */}}
{{- if $v.podMonitor.enabled }}
{{- range $alerts.groups }}
{{- range .rules }}
{{- if eq .alert "RedlockProxiesAbsent" }}
{{- $_ := set . "expr" (printf "absent(up{job=%q})" $job) }}
{{- else }}
{{- $_ := set . "expr" (printf "(%s) and on (job) up{job=%q}" (trim .expr) $job) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- merge (dict "labels" $v.prometheusRule.labels) $metadata | toYaml | nindent 2 }}
spec:
  {{- toYaml $alerts | nindent 2 }}
{{- end }}
