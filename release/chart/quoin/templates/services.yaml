apiVersion: v1
kind: Service
{{ include "quoin.metadata" (dict "root" . "annotations" .Values.service.annotations) }}
spec:
  type: {{ .Values.service.type | quote }}
  {{- with .Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    {{- include "quoin.selector" (list . "etcd") | nindent 4 }}
  ports:
    - {name: client, port: {{ int .Values.service.port }}, targetPort: client}
---
apiVersion: v1
kind: Service
{{ include "quoin.metadata" (dict "root" . "suffix" "-headless") }}
spec:
  clusterIP: None
  {{- /* Members must find each other before they are ready. */}}
  publishNotReadyAddresses: true
  selector:
    {{- include "quoin.selector" (list . "etcd") | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
    - {name: peer, port: 2380, targetPort: peer}
