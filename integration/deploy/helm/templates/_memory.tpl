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
{{- include "redlock.quantityBytes" (((.resources).limits).memory | default 0) -}}
{{- end -}}

{{/* A Kubernetes quantity, such as 2Gi, in bytes. */}}
{{- define "redlock.quantityBytes" -}}
{{- $quantity := include "redlock.string" . | trim -}}
{{- /* In 1E6 the E begins an exponent; in 1E it is a suffix. */ -}}
{{- $number := regexFind "^[+-]?[0-9.]*([eE][+-]?[0-9]+)?" $quantity -}}
{{- $factors := dict "" 1 "n" 1e-9 "u" 1e-6 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 "Ei" 0x1p60 -}}
{{- /* Kubernetes rounds up. The ceiling keeps the result within 64 bits. */ -}}
{{- mulf $number (get $factors (trimPrefix $number $quantity)) | ceil | minf 0x1p62 | int64 -}}
{{- end -}}

{{/* A size in Redis's notation, such as 1gb, in bytes. */}}
{{- define "redlock.redisBytes" -}}
{{- $number := regexFind "[0-9]+" . -}}
{{- $factors := dict "" 1 "b" 1 "k" 1e3 "m" 1e6 "g" 1e9 "kb" 0x1p10 "mb" 0x1p20 "gb" 0x1p30 -}}
{{- mulf $number (get $factors (trimPrefix $number .)) | int64 -}}
{{- end -}}

{{/*
The value that extraArgs gives a setting, in lower case, or nothing. Arguments: the values under
"masters", the setting's name, a pattern for its value.
*/}}
{{- define "redlock.extraSetting" -}}
{{- $args := list -}}
{{- range (first .).extraArgs -}}
{{- $args = append $args (include "redlock.string" .) -}}
{{- end -}}
{{- /* Redis also takes a name and its value as one argument, and uses the last value. */ -}}
{{- with regexFindAll (printf "--%s +%s" (index . 1) (last .)) (join " " $args | lower) -1 -}}
{{- last . | splitList " " | last -}}
{{- end -}}
{{- end -}}

{{/* The maxmemory that extraArgs sets, or nothing. Argument: the values under "masters". */}}
{{- define "redlock.extraMaxmemory" -}}
{{- include "redlock.extraSetting" (list . "maxmemory" "[0-9]+[a-z]*") -}}
{{- end -}}

{{/* Warns if extraArgs lets a master outgrow its memory limit. Argument: the values under "masters". */}}
{{- define "redlock.memoryWarnings" -}}
{{- $limit := include "redlock.memoryLimit" . | int64 }}
{{- $size := include "redlock.extraMaxmemory" . }}
{{- if and $size (gt $limit 0) }}
{{- $bytes := include "redlock.redisBytes" $size | int64 }}
{{- if or (eq $bytes 0) (gt $bytes (div $limit 2)) }}
WARNING: masters.extraArgs sets --maxmemory {{ $size }}, which lets the masters use more than half of their memory limit. The kernel can then kill all of them at once. Change it, or raise masters.resources.limits.memory.
{{- end }}
{{- end }}
{{- end -}}

{{/*
Warns if a full master's AOF can outgrow its volume. Without the RDB preamble, a rewritten AOF takes
up to 1.6 times the memory of its locks. Redis lets it double, and then writes the next one beside it.
Argument: the values under "masters".
*/}}
{{- define "redlock.storageWarnings" -}}
{{- $maxmemory := include "redlock.extraMaxmemory" . | default (include "redlock.maxmemory" .) }}
{{- $needed := include "redlock.redisBytes" $maxmemory | int64 | mul 5 }}
{{- $volume := include "redlock.quantityBytes" ((.storage).size | default 0) | int64 }}
{{- $hasPreamble := eq (include "redlock.extraSetting" (list . "aof-use-rdb-preamble" "[a-z]+")) "yes" }}
{{- if and (lt $volume $needed) (not $hasPreamble) }}
WARNING: masters.storage.size is less than five times the masters' maxmemory of {{ $maxmemory }}, so their AOF can fill the volumes. Lower maxmemory, or use larger volumes. In an existing installation, expand the PersistentVolumeClaims, and leave this value as it is.
{{- end }}
{{- end -}}
