{{- $name := include "redlock.prefix" . }}
{{- if and .Values.createSecret (not .Values.existingSecret) }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "redlock.metadata" (list . $name) | nindent 2 }}
data:
  clients: {{ $old.clients | default (randAlphaNum 32 | b64enc) }}
  masters: {{ $old.masters | default (randAlphaNum 32 | b64enc) }}
{{- end }}
