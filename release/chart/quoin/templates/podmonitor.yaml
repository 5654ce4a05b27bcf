{{- if .Values.monitoring.podMonitor.enabled -}}
{{- $suffixes := dict "etcd" "" -}}
{{- if .Values.backup.to }}{{ $_ := set $suffixes "backup" "-backup" }}{{ end -}}
{{- range $component, $suffix := $suffixes }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "quoin.metadata" (dict "root" $ "suffix" $suffix "component" $component "labels" $.Values.monitoring.podMonitor.labels) }}
spec:
  selector:
    matchLabels:
      {{- include "quoin.selector" (list $ $component) | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ quote $.Values.monitoring.podMonitor.interval }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ print (include "quoin.job" $) $suffix | quote }}}
        {{- /* A member's name outlives its address. */}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- end }}
