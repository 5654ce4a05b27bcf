package platforms

import "os"

// deployment describes how a tool runs etcd's image. In options and command, {name}, {cluster} and {state} stand for the member's
// name, the initial cluster and its state.
type deployment struct {
	name             string
	options, command string
	// mount is where the data volume is mounted, if there is one. Its group and mode are given; 0 is a Docker volume.
	mount string
	group int
	mode  os.FileMode
	// grows is set if the cluster starts with one member, and the others join as learners.
	grows bool
	// pki is where the certificates are mounted, if there is TLS. Only root can read the key.
	pki string
	// probes are paths on the metrics port, and execProbes are commands.
	probes, execProbes []string
}

const (
	plainURLs = " --listen-peer-urls=http://0.0.0.0:2380 --listen-client-urls=http://0.0.0.0:2379" +
		" --initial-advertise-peer-urls=http://{name}:2380 --advertise-client-urls=http://{name}:2379"
	secureURLs = " --listen-peer-urls=https://0.0.0.0:2380 --listen-client-urls=https://0.0.0.0:2379" +
		" --initial-advertise-peer-urls=https://{name}:2380 --advertise-client-urls=https://{name}:2379" +
		" --client-cert-auth=true --trusted-ca-file={pki}/ca.crt --cert-file={pki}/member.crt --key-file={pki}/member.key" +
		" --peer-client-cert-auth=true --peer-trusted-ca-file={pki}/ca.crt --peer-cert-file={pki}/member.crt --peer-key-file={pki}/member.key"
	initialCluster = " --initial-cluster={cluster} --initial-cluster-state={state}"
	metricsURL     = " --listen-metrics-urls=http://0.0.0.0:2381"

	etcdOperatorOptions = "--env=ETCD_DATA_DIR=/var/lib/etcd --env=ETCD_INITIAL_CLUSTER={cluster} --env=ETCD_INITIAL_CLUSTER_STATE={state}"
	cozystackOptions    = "--user=65532:65532 --cap-drop=ALL --security-opt=no-new-privileges"
	// fsGroupMode is what the kubelet makes of a volume's root for a pod with an fsGroup.
	fsGroupMode = 0o775 | os.ModeSetgid
)

// deployments were read in the tools' sources. Members have host names where the tools use those of pods, or IP addresses.
var deployments = []deployment{
	{
		name:       "etcd's container guide",
		command:    "/usr/local/bin/etcd --data-dir=/etcd-data --name {name} --initial-cluster-token guide" + plainURLs + initialCluster,
		mount:      "/etcd-data",
		execProbes: []string{"/usr/local/bin/etcdctl member list"},
	},
	{
		name: "kubeadm",
		command: "etcd --name={name} --data-dir=/var/lib/etcd --snapshot-count=10000 --feature-gates=InitialCorruptCheck=true" +
			" --watch-progress-notify-interval=5s" + secureURLs + initialCluster + metricsURL,
		mount: "/var/lib/etcd", mode: 0o700, grows: true, pki: "/etc/kubernetes/pki/etcd",
		probes: []string{"/livez", "/readyz"},
	},
	{
		name:    "etcd-operator",
		options: etcdOperatorOptions,
		command: "/usr/local/bin/etcd --name={name}" + plainURLs,
		mount:   "/var/lib/etcd", mode: 0o755, grows: true,
	},
	{
		name:    "etcd-operator without a volume",
		options: etcdOperatorOptions,
		command: "/usr/local/bin/etcd --name={name}" + plainURLs,
		grows:   true,
	},
	{
		name:    "cozystack",
		options: cozystackOptions,
		command: "etcd --name={name} --data-dir=/var/lib/etcd --initial-cluster-token=cozystack" + plainURLs + initialCluster + metricsURL,
		mount:   "/var/lib/etcd", group: 65532, mode: fsGroupMode, grows: true,
		probes: []string{"/health"},
	},
	{
		name: "Vitess",
		options: "--env=ETCD_AUTO_COMPACTION_MODE=revision --env=ETCD_AUTO_COMPACTION_RETENTION=1000 --env=ETCD_QUOTA_BACKEND_BYTES=8589934592" +
			" --env=ETCD_MAX_REQUEST_BYTES=8388608 --env=ETCDCTL_API=3",
		command: "/usr/local/bin/etcd --name={name} --data-dir=/var/etcd --initial-cluster-token=vitess" + plainURLs + initialCluster,
		mount:   "/var/etcd", mode: 0o755,
		execProbes: []string{"etcdctl endpoint health", "etcdctl endpoint status"},
	},
	{
		name:    "kamaji-etcd",
		options: "--security-opt=no-new-privileges",
		command: "etcd --name={name} --data-dir=/var/run/etcd --initial-cluster-token=kamaji --auto-compaction-mode=periodic" +
			" --auto-compaction-retention=5m --snapshot-count=10000 --quota-backend-bytes=8589934592" + secureURLs + initialCluster + metricsURL,
		mount: "/var/run/etcd", mode: 0o755, pki: "/etc/etcd/pki",
		probes: []string{"/livez"},
	},
}
