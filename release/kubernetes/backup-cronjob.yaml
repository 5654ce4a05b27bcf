# An hourly, verified full copy of a kubeadm control plane, whether it runs quoin or etcd.
# The Secret quoin-backup holds QUOIN_BACKUP_TO, QUOIN_BACKUP_AGE_RECIPIENT, QUOIN_BACKUP_KEEP and the store's credentials: see
# continuous-backup.md. Without QUOIN_BACKUP_KEEP, nothing is deleted.
apiVersion: batch/v1
kind: CronJob
metadata: {name: quoin-backup, namespace: kube-system}
spec:
  schedule: "17 * * * *"
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 600
  jobTemplate:
    spec:
      activeDeadlineSeconds: 3000 # a stuck job must not block the next one
      backoffLimit: 2
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          hostNetwork: true # for the member on 127.0.0.1
          dnsPolicy: ClusterFirstWithHostNet
          nodeSelector: {node-role.kubernetes.io/control-plane: ""}
          tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}]
          containers:
          - name: backup
            image: quoin:0.7.0
            command:
            - quoin-backup
            - once
            - --endpoints=https://127.0.0.1:2379
            - --cacert=/pki/ca.crt
            - --cert=/pki/client.crt
            - --key=/pki/client.key
            - --temp-dir=/work
            envFrom: [{secretRef: {name: quoin-backup}}]
            resources: {requests: {cpu: 100m, memory: 256Mi}}
            terminationMessagePolicy: FallbackToLogsOnError
            securityContext:
              runAsUser: 0 # only root can read kubeadm's keys
              allowPrivilegeEscalation: false
              capabilities: {drop: [ALL]}
              readOnlyRootFilesystem: true
              seccompProfile: {type: RuntimeDefault}
            volumeMounts:
            - {name: work, mountPath: /work}
            - {name: ca, mountPath: /pki/ca.crt, readOnly: true}
            - {name: cert, mountPath: /pki/client.crt, readOnly: true}
            - {name: key, mountPath: /pki/client.key, readOnly: true}
          volumes:
          - {name: work, emptyDir: {}} # needs free space for the database
          # Single files, because their directory also holds the CA key.
          - {name: ca, hostPath: {path: /etc/kubernetes/pki/etcd/ca.crt, type: File}}
          - {name: cert, hostPath: {path: /etc/kubernetes/pki/etcd/healthcheck-client.crt, type: File}}
          - {name: key, hostPath: {path: /etc/kubernetes/pki/etcd/healthcheck-client.key, type: File}}
