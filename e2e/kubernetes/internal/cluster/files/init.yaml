apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
bootstrapTokens: [{token: {{.Token}}}]
certificateKey: {{.CertificateKey}}
localAPIEndpoint: {advertiseAddress: {{.ControlPlaneIP}}}
nodeRegistration: {criSocket: "unix:///run/containerd/containerd.sock", taints: []}
skipPhases: [preflight, addon]
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: {{.KubernetesVersion}}
controlPlaneEndpoint: "{{.Endpoint}}"
imageRepository: localhost
dns: {disabled: true}
proxy: {disabled: true}
etcd:
  local: {imageTag: {{.EtcdVersion}}}
# The images of the control plane contain only links to the binary in /shared/bin.
apiServer:
  extraVolumes: [{name: binaries, hostPath: /shared/bin, mountPath: /shared/bin, readOnly: true}]
controllerManager:
  extraVolumes: [{name: binaries, hostPath: /shared/bin, mountPath: /shared/bin, readOnly: true}]
  extraArgs: [{name: leader-elect, value: "{{.Stacked}}"}]
scheduler:
  extraVolumes: [{name: binaries, hostPath: /shared/bin, mountPath: /shared/bin, readOnly: true}]
  extraArgs: [{name: leader-elect, value: "{{.Stacked}}"}]
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
failCgroupV1: false
failSwapOn: false
cgroupDriver: cgroupfs
clusterDNS: [{{.ControlPlaneIP}}]
resolvConf: ""
makeIPTablesUtilChains: false
# The kubelet must not change the real machine, or evict pods because of its state.
protectKernelDefaults: true
oomScoreAdj: 0
maxOpenFiles: 4096
localStorageCapacityIsolation: false
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 0%, nodefs.available: 0%, nodefs.inodesFree: 0%, imagefs.available: 0%, imagefs.inodesFree: 0%}
