{{- /* Running members reread the size, so the pod template must not have a checksum of it. */ -}}
apiVersion: v1
kind: ConfigMap
{{ include "quoin.metadata" (dict "root" . "suffix" "-cluster") }}
data:
  size: {{ int .Values.replicaCount | quote }}
