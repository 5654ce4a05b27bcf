# Every required value differs from its default. TestEverythingSetsEveryValue keeps it so.
replicaCount: 5
image:
  repository: registry.example:5000/team/quoin
  tag: "1.10"
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
  pullPolicy: Always
imagePullSecrets: [{name: registry}]
nameOverride: store
fullnameOverride: quoin
clusterDomain: k8s.example
commonLabels: {team: platform}
commonAnnotations: {owner: platform}
quota: 8Gi
config: {auto-compaction-mode: periodic, auto-compaction-retention: 30m, snapshot-count: 10000000, pre-vote: true, log-level: null}
resources:
  requests: {cpu: 2, memory: 8Gi}
  limits: {memory: 8Gi}
persistence: {enabled: true, size: 1.5Ti, storageClass: ssd, labels: {backup: "no"}, annotations: {iops: 3000}, whenDeleted: Delete}
service: {type: LoadBalancer, port: 443, annotations: {internal: true}, loadBalancerSourceRanges: [192.0.2.0/24]}
auth:
  existingSecret: root
  passwordKey: etcd-root-password
  jwt: {existingSecret: tokens, privateKeyKey: jwt-token.pem, signMethod: ES256, ttl: 5m}
tls:
  client: {enabled: true, existingSecret: server-cert, requireClientCert: true, allowPlaintext: true}
  peer: {enabled: true, existingSecret: peer-cert, allowPlaintext: true}
  admin: {existingSecret: admin-cert}
  keys: {cert: cert.pem, key: key.pem, ca: ca.pem}
  certManager:
    enabled: true
    issuerRef: {kind: ClusterIssuer, name: internal}
    duration: 720h
    extraDNSNames: [etcd.example]
    extraIPAddresses: [192.0.2.1]
backup:
  to: pvc://backups/prod
  credentialsSecret: bucket
  encryption: {existingSecret: age, identityKey: key.txt, recipients: [age1first, age1second]}
  every: 1s
  fullEvery: 30m
  keep: 1d:1h
  resources:
    requests: {cpu: 100m, memory: 1Gi}
    limits: {memory: 2Gi}
  workVolume: {ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}}}}
  extraEnv: [{name: QUOIN_BACKUP_MAX_RATE, value: 50MB/s}]
  podLabels: {azure.workload.identity/use: true}
  podAnnotations: {note: backup}
  nodeSelector: {pool: batch}
  tolerations: [{key: batch, operator: Exists}]
  affinity: {nodeAffinity: {}}
restore: {from: "pvc://old-backups", at: "2026-03-01T14:30:00Z", timeline: cdf818194e3a8c32-1}
monitoring:
  podMonitor: {enabled: true, labels: {release: prometheus}, interval: 15s}
  alerts: {enabled: true, labels: {release: prometheus}, alertLabels: {team: platform}, disabled: [QuoinSlowCalls]}
  dashboards: {enabled: true, labels: {grafana_dashboard: "2"}, annotations: {folder: Storage}}
networkPolicy:
  enabled: true
  peers: [{ipBlock: {cidr: 10.1.0.4/32}}]
  clients: [{namespaceSelector: {matchLabels: {team: shop}}}]
  monitoring: [{namespaceSelector: {matchLabels: {team: monitoring}}}]
podDisruptionBudget: {enabled: true, maxUnavailable: 2}
podAntiAffinity: preferred
affinity: {nodeAffinity: {}}
topologySpreadConstraints: [{topologyKey: rack, maxSkew: 2, whenUnsatisfiable: DoNotSchedule}]
nodeSelector: {ssd: true}
tolerations: [{key: storage, operator: Exists}]
priorityClassName: critical
podLabels: {tier: 1}
podAnnotations: {restart: 2}
serviceAccount: {create: true, name: storage, annotations: {role: backups}}
podSecurityContext:
  {runAsNonRoot: true, runAsUser: null, runAsGroup: null, fsGroup: null, fsGroupChangePolicy: Always, seccompProfile: {type: RuntimeDefault}}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}, privileged: false}
startupProbe: {periodSeconds: 1, timeoutSeconds: 3, failureThreshold: 3600}
livenessProbe: {periodSeconds: 20, timeoutSeconds: 3, failureThreshold: 9, initialDelaySeconds: 1}
readinessProbe: {periodSeconds: 5, timeoutSeconds: 3, failureThreshold: 2}
updateStrategy: OnDelete
minReadySeconds: 30
terminationGracePeriodSeconds: 600
extraEnv: [{name: GOGC, value: "50"}]
extraVolumes: [{name: audit, emptyDir: {}}]
extraVolumeMounts: [{name: audit, mountPath: /var/log/quoin}]
