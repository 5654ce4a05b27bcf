{{/* A scalar as text. Helm reads numbers as floats, which `quote` alone would print as 8.589934592e+09. */}}
{{- define "quoin.text" -}}
{{- if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end -}}
{{- end -}}

{{/* A scalar as the quoted value of a variable. Kubernetes would expand $(NAME) in it, and reduce $$ to $. */}}
{{- define "quoin.literal" -}}
{{- include "quoin.text" . | replace "$" "$$" | quote -}}
{{- end -}}

{{/* Merges a list of maps into one map of strings, for labels and annotations. Later maps take precedence, and null omits a key. */}}
{{- define "quoin.strings" -}}
{{- $merged := dict -}}
{{- range $map := . -}}
{{- range $key, $value := $map -}}
{{- if not (kindIs "invalid" $value) }}{{ $_ := set $merged $key (include "quoin.text" $value) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- toYaml $merged -}}
{{- end -}}

{{/* The bytes in a size such as 2Gi or 500M. */}}
{{- define "quoin.bytes" -}}
{{- $number := regexFind "^[0-9.]+" . -}}
{{- $units := dict "M" 1e6 "G" 1e9 "T" 1e12 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- mulf $number (get $units (trimPrefix $number .)) | int64 -}}
{{- end -}}
