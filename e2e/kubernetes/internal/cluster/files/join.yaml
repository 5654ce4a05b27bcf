apiVersion: kubeadm.k8s.io/v1beta4
kind: JoinConfiguration
discovery:
  bootstrapToken: {apiServerEndpoint: "{{.Endpoint}}", token: {{.Token}}, unsafeSkipCAVerification: true}
nodeRegistration: {criSocket: "unix:///run/containerd/containerd.sock", taints: []}
skipPhases: [preflight]
{{- if .Stacked}}
controlPlane: {certificateKey: {{.CertificateKey}}}
{{- end}}
