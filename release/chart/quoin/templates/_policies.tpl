{{/*
Refuses to admit everyone to the members' other ports if another NetworkPolicy restricts them, because policies add up. `helm template`
and Argo CD see no live objects.
*/}}
{{- define "quoin.checkOtherPolicies" -}}
{{- $labels := include "quoin.podLabels" (list . "etcd" dict .Values.podLabels) | fromYaml -}}
{{- range (lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace "").items -}}
  {{- $isOther := ne .metadata.name (include "quoin.fullname" $) -}}
  {{- if and $isOther (has "Ingress" .spec.policyTypes) (include "quoin.selects" (list (.spec.podSelector | default dict) $labels)) -}}
    {{- fail (cat
      (printf "the NetworkPolicy %s restricts the members, and the chart's policy would open their client and metrics ports to everyone:" .metadata.name)
      "set `networkPolicy: {enabled: true, clients: [], monitoring: []}` to leave those ports to your policies") -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Takes (list SELECTOR LABELS). Returns text if the label selector matches. */}}
{{- define "quoin.selects" -}}
{{- $labels := last . -}}
{{- $requirements := (first .).matchExpressions | default list -}}
{{- range $key, $value := (first .).matchLabels -}}
  {{- $requirements = append $requirements (dict "key" $key "operator" "In" "values" (list $value)) -}}
{{- end -}}
{{- $matches := true -}}
{{- range $requirements -}}
  {{- $found := and (hasKey $labels .key) (or (empty .values) (has (get $labels .key) .values)) -}}
  {{- $matches = and $matches (eq $found (has .operator (list "In" "Exists"))) -}}
{{- end -}}
{{- if $matches }}true{{ end -}}
{{- end -}}
