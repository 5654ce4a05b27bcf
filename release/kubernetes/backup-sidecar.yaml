# Adds a continuous backup sidecar to each member of a StatefulSet named quoin. For quoin.yaml, prefer backup-deployment.yaml. This is a patch:
#
#   kubectl patch statefulset quoin --patch-file backup-sidecar.yaml
#
# The Secret quoin-backup holds QUOIN_BACKUP_TO, QUOIN_BACKUP_AGE_RECIPIENT, QUOIN_BACKUP_KEEP and the store's credentials: see
# continuous-backup.md. Without QUOIN_BACKUP_KEEP, nothing is deleted.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: quoin}
spec:
  template:
    metadata:
      annotations: {kubectl.kubernetes.io/default-container: quoin}
    spec:
      # Not an init container: the member must start even if this one cannot.
      containers:
      - name: backup
        image: quoin:0.7.0
        command:
        - quoin-backup
        - run
        - --endpoints=http://127.0.0.1:2379
        - --fail-fast=false
        - --metrics-addr=:2382
        - --temp-dir=/work
        envFrom: [{secretRef: {name: quoin-backup}}]
        ports: [{name: backup-metrics, containerPort: 2382}]
        livenessProbe: {httpGet: {path: /livez, port: backup-metrics}, timeoutSeconds: 5, failureThreshold: 6}
        # The pod is not ready while nothing is stored. The Service still lists it, but rolling updates and evictions wait.
        readinessProbe: {httpGet: {path: /readyz, port: backup-metrics}, timeoutSeconds: 5, failureThreshold: 6}
        resources: {requests: {cpu: 50m, memory: 256Mi}}
        terminationMessagePolicy: FallbackToLogsOnError
        securityContext:
          runAsNonRoot: true
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
          readOnlyRootFilesystem: true
          seccompProfile: {type: RuntimeDefault}
        volumeMounts: [{name: backup-work, mountPath: /work}]
      volumes:
      # It needs free space for the database. A sizeLimit would evict the member too.
      - {name: backup-work, emptyDir: {}}
