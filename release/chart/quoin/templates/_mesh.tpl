{{/*
A terminating member may have to stay reachable, so a service mesh's proxy must outlive it, as only a native sidecar does. The chart
does not request one: whether that works depends on the kubelets and on the mesh's settings.

Takes a live pod. If its peer traffic passes a proxy in an ordinary container, returns the annotations that would exclude the port.
*/}}
{{- define "quoin.missingMeshExclusions" -}}
{{- $exclusions := dict
  "istio-proxy" (list "traffic.sidecar.istio.io/excludeInboundPorts" "traffic.sidecar.istio.io/excludeOutboundPorts")
  "linkerd-proxy" (list "config.linkerd.io/skip-inbound-ports" "config.linkerd.io/skip-outbound-ports") -}}
{{- $missing := list -}}
{{- range .spec.containers -}}
  {{- range $key := get $exclusions .name | default list -}}
    {{- $missing = append $missing $key -}}
    {{- range dig "metadata" "annotations" $key "" $ | nospace | splitList "," -}}
      {{- $bounds := splitList "-" . -}}
      {{- if and (le (first $bounds | atoi) 2380) (ge (last $bounds | atoi) 2380) }}{{ $missing = without $missing $key }}{{ end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- join " and " $missing -}}
{{- end -}}
