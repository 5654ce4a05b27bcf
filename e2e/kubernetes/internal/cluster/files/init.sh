# The init system of a node. The environment has name, number and pod_prefix.

# supervise FILE COMMAND… starts a command once FILE exists, and restarts it whenever it exits.
supervise() {
	local file=$1
	shift
	until [ -e "$file" ]; do sleep 0.5; done
	while true; do
		"$@" >>"/var/log/$1.log" 2>&1
		sleep 1
	done
}

kubelet() {
	. /var/lib/kubelet/kubeadm-flags.env
	command kubelet --config=/var/lib/kubelet/config.yaml --kubeconfig=/etc/kubernetes/kubelet.conf \
		--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf $KUBELET_KUBEADM_ARGS
}

mkdir -p /etc/cni/net.d
cat >/etc/cni/net.d/pods.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{
  "type": "ptp",
  "ipam": {"type": "host-local", "dataDir": "/run/cni-ipam", "subnet": "$pod_prefix.$number.0/24", "routes": [{"dst": "0.0.0.0/0"}]}
}]}
END

supervise /shared/containerd.toml containerd --config=/shared/containerd.toml &
supervise /var/lib/kubelet/config.yaml kubelet &
# The conntrack limits are settings of the real machine; 0 leaves them alone.
supervise /shared/admin.conf kube-proxy --kubeconfig=/shared/admin.conf --proxy-mode=nftables --cluster-cidr="$pod_prefix.0.0/16" \
	--oom-score-adj=0 --conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0 &
[ "$number" != 1 ] || supervise /shared/admin.conf coredns -conf /shared/Corefile &
{{- if .Stacked}}
[ "$number" != 1 ] || supervise /shared/haproxy.cfg haproxy -db -f /shared/haproxy.cfg &
{{- end}}
wait
