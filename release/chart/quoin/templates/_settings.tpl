{{/* The variables that the chart sets for a member. None may depend on replicaCount, or scaling would restart the members. */}}
{{- define "quoin.managedEnv" -}}
{{- $name := include "quoin.fullname" . -}}
{{- $domain := include "quoin.memberDomain" . -}}
{{- $client := include "quoin.clientScheme" . -}}
{{- $peer := .Values.tls.peer.enabled | ternary "https" "http" -}}
{{- $members := list -}}
{{- range until 9 }}{{ $members = append $members (printf "%s-%d=%s://%s-%d.%s:2380" $name . $peer $name . $domain) }}{{ end -}}
- {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
- {name: ETCD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: ETCD_DATA_DIR, value: /var/lib/quoin/data}
- {name: ETCD_LISTEN_CLIENT_URLS, value: {{ include "quoin.listenURLs" (list .Values.tls.client 2379) | quote }}}
- {name: ETCD_LISTEN_PEER_URLS, value: {{ include "quoin.listenURLs" (list .Values.tls.peer 2380) | quote }}}
- {name: ETCD_LISTEN_METRICS_URLS, value: "http://0.0.0.0:2381"}
- {name: ETCD_ADVERTISE_CLIENT_URLS, value: {{ printf "%s://$(ETCD_NAME).%s:2379" $client $domain | quote }}}
- {name: ETCD_INITIAL_ADVERTISE_PEER_URLS, value: {{ printf "%s://$(ETCD_NAME).%s:2380" $peer $domain | quote }}}
- {name: ETCD_INITIAL_CLUSTER_STATE, value: auto}
- {name: ETCD_INITIAL_CLUSTER_TOKEN, value: {{ printf "$(POD_NAMESPACE)/%s" $name | quote }}}
- {name: ETCD_INITIAL_CLUSTER, value: {{ join "," $members | quote }}}
- {name: ETCD_CLUSTER_SIZE_FILE, value: /etc/quoin/cluster/size}
- {name: ETCD_QUOTA_BACKEND_BYTES, value: {{ include "quoin.bytes" .Values.quota | quote }}}
{{- if .Values.tls.client.enabled }}
- {name: ETCD_CERT_FILE, value: /etc/quoin/client/tls.crt}
- {name: ETCD_KEY_FILE, value: /etc/quoin/client/tls.key}
{{- if .Values.tls.client.requireClientCert }}
- {name: ETCD_TRUSTED_CA_FILE, value: /etc/quoin/ca/ca.crt}
- {name: ETCD_CLIENT_CERT_AUTH, value: "true"}
{{- end }}
- {name: ETCDCTL_ENDPOINTS, value: "$(ETCD_ADVERTISE_CLIENT_URLS)"}
{{- end }}
{{- if .Values.tls.peer.enabled }}
- {name: ETCD_PEER_CERT_FILE, value: /etc/quoin/peer/tls.crt}
- {name: ETCD_PEER_KEY_FILE, value: /etc/quoin/peer/tls.key}
- {name: ETCD_PEER_TRUSTED_CA_FILE, value: /etc/quoin/peer{{ if include "quoin.caBundle" .Values.tls.peer }}-ca{{ end }}/ca.crt}
- {name: ETCD_PEER_CLIENT_CERT_AUTH, value: "true"}
{{- /* A peer proves its identity by the members' names in its certificate. Its source address may not be in DNS yet. */}}
- {name: ETCD_PEER_CERT_ALLOWED_HOSTNAME, value: {{ printf "%s-0.%s" $name $domain | quote }}}
- {name: ETCD_PEER_SKIP_CLIENT_SAN_VERIFICATION, value: "true"}
{{- end }}
{{- if .Values.auth.existingSecret }}
- {name: ETCD_ROOT_PASSWORD_FILE, value: /etc/quoin/root/password}
{{- end }}
{{- with .Values.auth.jwt }}
{{- if .existingSecret }}
- {name: ETCD_AUTH_TOKEN, value: {{ printf "jwt,priv-key=/etc/quoin/jwt/key,sign-method=%s,ttl=%s" .signMethod .ttl | quote }}}
{{- end }}
{{- end }}
{{- with .Values.restore.from }}
- {name: ETCD_BOOTSTRAP_FROM_BACKUP, value: {{ include "quoin.archiveURL" . }}}
{{- with $.Values.restore.at }}
- {name: QUOIN_BACKUP_AT, value: {{ quote . }}}
{{- end }}
{{- with $.Values.restore.timeline }}
- {name: QUOIN_BACKUP_TIMELINE, value: {{ quote . }}}
{{- end }}
{{- include "quoin.archiveEnv" $ }}
{{- end }}
{{- include "quoin.clientEnv" . }}
{{- end -}}

{{/* Takes (list TLS PORT), where TLS is tls.client or tls.peer. */}}
{{- define "quoin.listenURLs" -}}
{{- $tls := first . -}}
{{- if and $tls.enabled $tls.allowPlaintext }}http://0.0.0.0:{{ last . }},{{ end -}}
{{- $tls.enabled | ternary "https" "http" }}://0.0.0.0:{{ last . -}}
{{- end -}}

{{/* The variable for a flag name. */}}
{{- define "quoin.variable" -}}
ETCD_{{ . | upper | replace "-" "_" }}
{{- end -}}

{{- define "quoin.memberEnv" -}}
{{- $user := include "quoin.userEnv" . -}}
{{- /* The user may override these. The wait exceeds the 90 seconds that a kubelet can take to deliver a new size. */ -}}
{{- $defaults := dict
  "ETCD_MAX_SHUTDOWN_DELAY" (printf "%ds" (sub (include "quoin.gracePeriodSeconds" . | int) 30))
  "ETCD_SCALE_DOWN_WAIT" "120s" -}}
{{- range fromYamlArray $user }}{{ $_ := unset $defaults .name }}{{ end -}}
{{- include "quoin.managedEnv" . }}
{{- range $name, $value := $defaults }}
- {name: {{ $name }}, value: {{ quote $value }}}
{{- end }}
{{- $user }}
{{- end -}}

{{- define "quoin.userEnv" -}}
{{- range $flag, $value := .Values.config }}
{{- if not (kindIs "invalid" $value) }}
- {name: {{ include "quoin.variable" $flag | quote }}, value: {{ include "quoin.literal" $value }}}
{{- end }}
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end -}}
