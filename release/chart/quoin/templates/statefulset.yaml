{{- include "quoin.validate" . -}}
{{- $name := include "quoin.fullname" . -}}
{{- $selector := dict "matchLabels" (include "quoin.selector" (list . "etcd") | fromYaml) -}}
{{- $secrets := include "quoin.memberSecrets" . -}}
{{- $backups := include "quoin.archiveClaim" .Values.restore.from -}}
{{- $affinity := deepCopy .Values.affinity -}}
{{- $perNode := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector -}}
{{- if eq .Values.podAntiAffinity "required" -}}
{{- $_ := set $affinity "podAntiAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" (list $perNode)) -}}
{{- else if eq .Values.podAntiAffinity "preferred" -}}
{{- $weighted := dict "weight" 100 "podAffinityTerm" $perNode -}}
{{- $_ := set $affinity "podAntiAffinity" (dict "preferredDuringSchedulingIgnoredDuringExecution" (list $weighted)) -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
{{ include "quoin.metadata" (dict "root" .) }}
spec:
  replicas: {{ int .Values.replicaCount }}
  serviceName: {{ print $name "-headless" | quote }}
  {{- /* One pod alone never becomes ready. */}}
  podManagementPolicy: Parallel
  minReadySeconds: {{ int .Values.minReadySeconds }}
  updateStrategy:
    type: {{ .Values.updateStrategy | quote }}
  selector:
    {{- toYaml $selector | nindent 4 }}
  template:
    metadata:
      labels:
        {{- include "quoin.podLabels" (list . "etcd" .Values.podLabels) | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- include "quoin.strings" (list .) | nindent 8 }}
      {{- end }}
    spec:
      {{- include "quoin.podSpec" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      {{- include "quoin.placement" .Values | indent 6 }}
      {{- with $affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- range . }}
        - {{ hasKey . "labelSelector" | ternary . (set (deepCopy .) "labelSelector" $selector) | toYaml | indent 10 | trim }}
        {{- end }}
      {{- end }}
      containers:
        - name: quoin
          {{- include "quoin.container" . | nindent 10 }}
          command: [quoin]
          env:
            {{- include "quoin.memberEnv" . | nindent 12 }}
          {{- if .Values.restore.from }}
          {{- include "quoin.archiveEnvFrom" . | indent 10 }}
          {{- end }}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          {{- range $probe, $path := dict "startupProbe" "/livez" "livenessProbe" "/livez" "readinessProbe" "/readyz" }}
          {{ $probe }}:
            httpGet: {path: {{ $path }}, port: metrics}
            {{- range $field, $number := get $.Values $probe }}
            {{ $field }}: {{ int $number }}
            {{- end }}
          {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/quoin}
            - {name: cluster, mountPath: /etc/quoin/cluster, readOnly: true}
            {{- include "quoin.secretMounts" $secrets | indent 12 }}
            {{- if $backups }}
            - {name: backups, mountPath: /var/backups/quoin, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - {name: cluster, configMap: {name: {{ print $name "-cluster" | quote }}}}
        {{- include "quoin.secretVolumes" $secrets | indent 8 }}
        {{- with $backups }}
        - {name: backups, persistentVolumeClaim: {claimName: {{ quote . }}}}
        {{- end }}
        {{- if not .Values.persistence.enabled }}
        - {name: data, emptyDir: {}}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  {{- with .Values.persistence }}
  {{- if .enabled }}
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: {{ quote .whenDeleted }}
    whenScaled: Retain
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        {{- range $field, $map := pick . "labels" "annotations" }}
        {{- if $map }}
        {{ $field }}:
          {{- include "quoin.strings" (list $map) | nindent 10 }}
        {{- end }}
        {{- end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ quote .size }}
  {{- end }}
  {{- end }}
