{{- $name := include "redlock.prefix" . }}
{{- if and .Values.createSecret (eq (include "redlock.secret" .) $name) }}
{{- $live := lookup "v1" "Secret" .Release.Namespace $name }}
{{- $old := $live.data | default dict }}
{{- /* If existingSecret names this release's own Secret, omitting it would delete it. */}}
{{- if or (not .Values.existingSecret) (eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $live) .Release.Name) }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "redlock.metadata" (list . $name) | nindent 2 }}
data:
  clients: {{ $old.clients | default (randAlphaNum 32 | b64enc) }}
  masters: {{ $old.masters | default (randAlphaNum 32 | b64enc) }}
{{- end }}
{{- end }}
