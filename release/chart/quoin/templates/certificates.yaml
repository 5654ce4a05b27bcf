{{- if .Values.tls.certManager.enabled -}}
{{- $tls := .Values.tls -}}
{{- $name := include "quoin.fullname" . -}}
{{- $zone := printf "%s.svc.%s" .Release.Namespace .Values.clusterDomain -}}
{{- $members := printf "*.%s-headless.%s" $name $zone -}}

{{- $certificates := dict -}}
{{- if $tls.peer.enabled -}}
{{- $_ := set $certificates "peer" (dict
  "commonName" (print $name "-peer")
  "dnsNames" (list $members)
  "usages" (list "digital signature" "server auth" "client auth")) -}}
{{- end -}}
{{- if $tls.client.enabled -}}
{{- $service := printf "%s.%s" $name .Release.Namespace -}}
{{- $names := list $members (printf "%s.%s" $name $zone) (print $service ".svc") $service $name "localhost" -}}
{{- $_ := set $certificates "client" (dict
  "commonName" (print $name "-server")
  "dnsNames" (concat $names $tls.certManager.extraDNSNames)
  "ipAddresses" (prepend $tls.certManager.extraIPAddresses "127.0.0.1")
  "usages" (list "digital signature" "server auth")) -}}
{{- if $tls.client.requireClientCert -}}
{{- $_ := set $certificates "admin" (dict "commonName" "root" "usages" (list "digital signature" "client auth")) -}}
{{- end -}}
{{- end -}}

{{- range $role, $spec := $certificates }}
{{- if not (get $tls $role).existingSecret }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "quoin.metadata" (dict "root" $ "suffix" (print "-" $role)) }}
spec:
  secretName: {{ printf "%s-%s-tls" $name $role | quote }}
  duration: {{ quote $tls.certManager.duration }}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  issuerRef:
    {{- $tls.certManager.issuerRef | default (dict "kind" "Issuer" "name" (print $name "-ca")) | toYaml | nindent 4 }}
  {{- toYaml $spec | nindent 2 }}
{{- end }}
{{- end }}

{{- if not $tls.certManager.issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
{{ include "quoin.metadata" (dict "root" . "suffix" "-selfsigned") }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "quoin.metadata" (dict "root" . "suffix" "-ca") }}
spec:
  isCA: true
  commonName: {{ print $name "-ca" | quote }}
  secretName: {{ print $name "-ca" | quote }}
  duration: 87600h
  {{- /* A renewal keeps the key, so that the certificates that it has signed stay valid. */}}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {kind: Issuer, name: {{ print $name "-selfsigned" | quote }}}
---
apiVersion: cert-manager.io/v1
kind: Issuer
{{ include "quoin.metadata" (dict "root" . "suffix" "-ca") }}
spec:
  ca: {secretName: {{ print $name "-ca" | quote }}}
{{- end }}
{{- end }}
