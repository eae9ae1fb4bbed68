{{/*
The masters' maxmemory: half of their memory limit, but at most 256mb. All masters fill at the
same rate, so the kernel would kill them together. Argument: the values under "masters".
*/}}
{{- define "redlock.maxmemory" -}}
{{- $limit := include "redlock.memoryLimit" . | int64 -}}
{{- if and (gt $limit 0) (lt $limit (mul 512 1024 1024)) -}}
{{- /* Redis reads 0 as unlimited. */ -}}
{{- div $limit 2 | max 1 -}}
{{- else -}}
256mb
{{- end -}}
{{- end -}}

{{/* The masters' memory limit in bytes, or 0 if they have none. Argument: the values under "masters". */}}
{{- define "redlock.memoryLimit" -}}
{{- $quantity := include "redlock.string" (((.resources).limits).memory | default 0) | trim -}}
{{- /* In 1E6 the E begins an exponent; in 1E it is a suffix. */ -}}
{{- $number := regexFind "^[+-]?[0-9.]*([eE][+-]?[0-9]+)?" $quantity -}}
{{- $factors := dict "" 1 "n" 1e-9 "u" 1e-6 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 "Ei" 0x1p60 -}}
{{- /* Kubernetes rounds up. The ceiling keeps the result within 64 bits. */ -}}
{{- mulf $number (get $factors (trimPrefix $number $quantity)) | ceil | minf 0x1p62 | int64 -}}
{{- end -}}

{{/* Warns if extraArgs lets a master outgrow its memory limit. Argument: the values under "masters". */}}
{{- define "redlock.memoryWarnings" -}}
{{- $limit := include "redlock.memoryLimit" . | int64 }}
{{- $args := list }}
{{- range .extraArgs }}
{{- $args = append $args (include "redlock.string" .) }}
{{- end }}
{{- /* Redis also takes a name and its value as one argument, and uses the last value. */}}
{{- $settings := regexFindAll "--maxmemory +[0-9]+[a-z]*" (join " " $args | lower) -1 }}
{{- if and $settings (gt $limit 0) }}
{{- $size := last $settings | splitList " " | last }}
{{- $number := regexFind "[0-9]+" $size }}
{{- $factors := dict "" 1 "b" 1 "k" 1e3 "m" 1e6 "g" 1e9 "kb" 0x1p10 "mb" 0x1p20 "gb" 0x1p30 }}
{{- $bytes := mulf $number (get $factors (trimPrefix $number $size)) | int64 }}
{{- if or (eq $bytes 0) (gt $bytes (div $limit 2)) }}
WARNING: masters.extraArgs sets --maxmemory {{ $size }}, which lets the masters use more than half of their memory limit. The kernel can then kill all of them at once. Change it, or raise masters.resources.limits.memory.
{{- end }}
{{- end }}
{{- end -}}
