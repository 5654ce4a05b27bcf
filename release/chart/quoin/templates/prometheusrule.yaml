{{- if .Values.monitoring.alerts.enabled -}}
{{- $alerts := .Values.monitoring.alerts -}}
{{- $job := include "quoin.job" . -}}
{{- $file := .Files.Get "files/alerts.yaml" | replace "@JOB@" $job -}}
{{- $file = $file | replace "@NAME@" (include "quoin.fullname" .) | replace "@NAMESPACE@" .Release.Namespace -}}
{{- /* A pod that does not exist or is pending is no target, so the alerts about `up` would miss it. */ -}}
{{- $pods := dict "quoin" (list "QuoinPodMissing" $job (int .Values.replicaCount)) -}}
{{- if .Values.backup.to -}}
{{- $_ := set $pods "quoin-backup" (list "QuoinBackupPodMissing" (print $job "-backup") (min 1 .Values.replicaCount)) -}}
{{- end -}}
{{- $groups := list -}}
{{- range $group := (fromYaml $file).groups -}}
{{- with get $pods $group.name -}}
{{- $missing := dict
  "alert" (first .)
  "expr" (printf "(count(up{job=%q}) or vector(0)) < %d" (index . 1) (last .))
  "for" "5m"
  "labels" (dict "severity" "warning" "job" (index . 1) "namespace" $.Release.Namespace)
  "annotations" (dict
    "summary" (printf "A pod of %s is not running." (index . 1))
    "runbook" "Run `kubectl describe` on the pending pod, or on its StatefulSet or Deployment. Check for a missing node, volume or Secret.") -}}
{{- $rules := list -}}
{{- range append $group.rules $missing -}}
{{- if not (has .alert $alerts.disabled) -}}
{{- $rules = append $rules (set . "labels" (include "quoin.strings" (list .labels $alerts.alertLabels) | fromYaml)) -}}
{{- end -}}
{{- end -}}
{{- $groups = append $groups (dict "name" $group.name "rules" $rules) -}}
{{- end -}}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "quoin.metadata" (dict "root" . "labels" $alerts.labels) }}
spec:
  groups:
    {{- toYaml $groups | nindent 4 }}
{{- end }}
