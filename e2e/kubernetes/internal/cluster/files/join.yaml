apiVersion: kubeadm.k8s.io/v1beta4
kind: JoinConfiguration
discovery:
  bootstrapToken: {apiServerEndpoint: "{{.ControlPlaneIP}}:6443", token: {{.Token}}, unsafeSkipCAVerification: true}
nodeRegistration: {criSocket: "unix:///run/containerd/containerd.sock"}
skipPhases: [preflight]
