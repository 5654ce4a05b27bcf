{{- with .Values.monitoring.dashboards -}}
{{- if .enabled -}}
apiVersion: v1
kind: ConfigMap
{{ include "quoin.metadata" (dict "root" $ "suffix" "-dashboards" "labels" .labels "annotations" .annotations) }}
data:
  quoin.json: {{ $.Files.Get "files/dashboard.json" | quote }}
  quoin-backup.json: {{ $.Files.Get "files/backup-dashboard.json" | quote }}
{{- end }}
{{- end }}
