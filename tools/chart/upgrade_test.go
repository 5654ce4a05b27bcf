package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// live describes an installed release. By default, its pods are ready and up to date.
type live struct {
	replicas    int
	leaving     int // pods of an unfinished scale-down or uninstall
	uninstalled bool
	annotations string         // of the StatefulSet, as YAML
	unobserved  bool           // the controller has not seen the last change
	pods        map[int]string // as YAML, by ordinal; "" is a missing pod
	policies    string         // the namespace's NetworkPolicies, as the items of a YAML list
}

// livePod returns a pod as YAML.
func livePod(ready, revision, metadata, spec string) string {
	return fmt.Sprintf(`{apiVersion: v1, kind: Pod, metadata: {labels: {controller-revision-hash: %s}, %s}, spec: {%s},
status: {conditions: [{type: Ready, status: %q}, {type: PodScheduled, status: "True"}]}}`, revision, metadata, spec, ready)
}

// discovery returns the API server's documents, by path, that describe the kinds of the default installation.
func discovery() map[string]string {
	documents := map[string]string{
		"/version": `{major: "1", minor: "36", gitVersion: v1.36.0}`,
		"/api":     "versions: [v1]",
		"/apis": `groups:
- {name: apps, versions: [{groupVersion: apps/v1, version: v1}]}
- {name: policy, versions: [{groupVersion: policy/v1, version: v1}]}
- {name: networking.k8s.io, versions: [{groupVersion: networking.k8s.io/v1, version: v1}]}`,
		"/apis/networking.k8s.io/v1": "{groupVersion: networking.k8s.io/v1, resources: [{name: networkpolicies, kind: NetworkPolicy, namespaced: true}]}",
	}
	for path, kinds := range map[string][]string{
		"/api/v1": {"Pod", "Service", "ServiceAccount", "ConfigMap"}, "/apis/apps/v1": {"StatefulSet"}, "/apis/policy/v1": {"PodDisruptionBudget"},
	} {
		_, version, _ := strings.Cut(path[1:], "/")
		documents[path] = "groupVersion: " + version + "\nresources:"
		for _, kind := range kinds {
			documents[path] += fmt.Sprintf("\n- {name: %ss, kind: %s, namespaced: true}", strings.ToLower(kind), kind)
		}
	}
	return documents
}

// upgrade renders an upgrade against a fake API server that has the release's objects.
func (l live) upgrade(t *testing.T, set string) (string, error) {
	t.Helper()
	documents, generation := discovery(), 1
	if l.unobserved {
		generation++
	}
	const statefulSet = "/apis/apps/v1/namespaces/prod/statefulsets/quoin"
	documents[statefulSet] = fmt.Sprintf(`{apiVersion: apps/v1, kind: StatefulSet,
metadata: {name: quoin, generation: %d, annotations: {%s}},
spec: {replicas: %d, template: {spec: {containers: [{env: [{name: ETCD_LISTEN_PEER_URLS, value: "http://0.0.0.0:2380"}]}]}}},
status: {observedGeneration: 1, updateRevision: new, replicas: %d, readyReplicas: %d}}`,
		generation, l.annotations, l.replicas, l.replicas+l.leaving, l.replicas-len(l.pods))
	documents["/apis/networking.k8s.io/v1/namespaces/prod/networkpolicies"] =
		"{apiVersion: networking.k8s.io/v1, kind: NetworkPolicyList, items: [" + l.policies + "]}"
	if l.uninstalled {
		delete(documents, statefulSet)
	}
	for i := range l.replicas + l.leaving {
		pod, ok := l.pods[i]
		if !ok {
			pod = livePod("True", "new", "", "containers: [{name: quoin}]")
		}
		documents[fmt.Sprint("/api/v1/namespaces/prod/pods/quoin-", i)] = pod
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var document any
		if err := yaml.Unmarshal([]byte(documents[r.URL.Path]), &document); err != nil {
			t.Error(err)
		}
		if document == nil {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(document)
	}))
	defer server.Close()

	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	const config = "current-context: c\ncontexts: [{name: c, context: {cluster: c}}]\nclusters: [{name: c, cluster: {server: %q}}]"
	if err := os.WriteFile(kubeconfig, fmt.Appendf(nil, config, server.URL), 0o600); err != nil {
		t.Fatal(err)
	}
	return template(t, "", fmt.Sprint("--is-upgrade=", !l.uninstalled), "--dry-run=server", "--disable-openapi-validation",
		"--kubeconfig="+kubeconfig, "--kube-apiserver="+server.URL, "--set="+set)
}

func TestScaleDownChecks(t *testing.T) {
	t.Setenv("KUBECACHEDIR", t.TempDir())
	installed := render(t, "")
	same := fmt.Sprintf("quoin.dev/pod-template-hash: %q", installed[members].at("metadata", "annotations", "quoin.dev/pod-template-hash").text())
	healthy := func(replicas int) live { return live{replicas: replicas, annotations: same} }
	withPod := func(i int, pod string) live {
		return live{replicas: 3, annotations: same, pods: map[int]string{i: pod}}
	}
	withProxy := func(name, annotations string) live {
		return withPod(2, livePod("True", "new", "annotations: {"+annotations+"}", "containers: [{name: quoin}, {name: "+name+"}]"))
	}
	down := livePod("False", "new", "", "")
	terminating := livePod("True", "new", `deletionTimestamp: "2026-01-01T00:00:00Z"`, "")
	uninstalled := live{uninstalled: true, leaving: 3, pods: map[int]string{0: "", 1: terminating, 2: terminating}}
	const peerTLS = ",tls.peer.enabled=true,tls.peer.existingSecret=peer"
	const istio, linkerd = "traffic.sidecar.istio.io/exclude", "config.linkerd.io/skip-"
	for _, c := range []struct {
		name         string
		live         live
		set, refusal string
	}{
		{"only the size", healthy(3), "1", ""},
		{"3 to 1 with an image", healthy(3), "1,image.tag=next", "in two upgrades"},
		{"4 to 2 with an image", healthy(4), "2,image.tag=next", "in two upgrades"},
		{"5 to 3 with an image", healthy(5), "3,image.tag=next", ""},
		{"stop with an image", healthy(3), "0,image.tag=next", ""},
		{"OnDelete", healthy(3), "1,image.tag=next,updateStrategy=OnDelete", ""},
		{"no hash", live{replicas: 3}, "1", "in two upgrades"},
		{"rollout", withPod(0, livePod("True", "old", "", "")), "1", "rollout is unfinished"},
		{"unobserved change", live{replicas: 3, annotations: same, unobserved: true}, "1", "rollout is unfinished"},
		{"remaining pod down", withPod(0, down), "1", "quoin-0 is not ready"},
		{"remaining pod missing", withPod(0, ""), "1", "quoin-0 is not ready"},
		{"remaining pod terminating", withPod(0, terminating), "1", "is not ready"},
		{"3 to 2 with a remaining pod down", withPod(0, down), "2", "quoin-0 is not ready"},
		{"5 to 3 with a remaining pod down", live{replicas: 5, annotations: same, pods: map[int]string{0: down}}, "3", ""},
		{"an image during a scale-down", live{replicas: 1, leaving: 1, annotations: same}, "1,image.tag=next", "scale-down is unfinished"},
		{"undoing a scale-down", live{replicas: 1, leaving: 1, annotations: same}, "3", ""},
		{"a smaller reinstallation", uninstalled, "1", "still shutting down"},
		{"an equal reinstallation", uninstalled, "3", ""},
		{"two with an image", healthy(2), "2,image.tag=next", ""},
		{"two without volumes", healthy(2), "2,persistence.enabled=false", "without persistence"},
		{"two with peer TLS", healthy(2), "2" + peerTLS, "Enable TLS later"},
		{"two with both schemes", healthy(2), "2,tls.peer.allowPlaintext=true" + peerTLS, ""},
		{"surplus pod down", withPod(2, down), "1", ""},
		{"never joined", live{replicas: 3, pods: map[int]string{1: down, 2: ""}}, "1,image.tag=next", ""},
		{"never formed", live{replicas: 3, pods: map[int]string{0: down, 1: down, 2: down}}, "1", ""},
		{"native sidecar", withPod(2, livePod("True", "new", "", "initContainers: [{name: istio-proxy}]")), "1", ""},
		{"Istio", withProxy("istio-proxy", ""), "1", "sidecar stops"},
		{"Istio, one direction", withProxy("istio-proxy", istio+`InboundPorts: "2380", `+istio+`OutboundPorts: "23800"`), "1", "to " + istio + "Outbound"},
		{"Istio, excluded", withProxy("istio-proxy", istio+`InboundPorts: "80, 2380", `+istio+`OutboundPorts: "2380"`), "1", ""},
		{"Linkerd", withProxy("linkerd-proxy", ""), "1", "sidecar stops"},
		{"Linkerd, excluded", withProxy("linkerd-proxy", linkerd+`inbound-ports: 2379-2381, `+linkerd+`outbound-ports: "2380"`), "1", ""},
		{"start half", live{annotations: `quoin.dev/last-size: "4"`}, "2", "start it with replicaCount=4"},
		{"start a majority", live{annotations: `quoin.dev/last-size: "5"`}, "3", ""},
		{"start without volumes", live{annotations: `quoin.dev/last-size: "3"`}, "1,persistence.enabled=false", ""},
		{"start without the annotation", live{}, "1", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			out, err := c.live.upgrade(t, "replicaCount="+c.set)
			if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
				t.Fatalf("got %v, want the refusal %q", err, c.refusal)
			}
			if onlySize := !strings.Contains(c.set, ","); onlySize && err == nil {
				parse(t, out).pod(members).expect(t, installed.pod(members).String())
			}
		})
	}
}

func TestStoppedReleaseRemembersItsSize(t *testing.T) {
	t.Setenv("KUBECACHEDIR", t.TempDir())
	for _, l := range []live{{replicas: 5}, {annotations: `quoin.dev/last-size: "5"`}} {
		out, err := l.upgrade(t, "replicaCount=0")
		if err != nil {
			t.Fatal(err)
		}
		parse(t, out)[members].at("metadata", "annotations", "quoin.dev/last-size").expect(t, `"5"`)
	}
}

// With --reuse-values, Helm replaces the chart's defaults with those of the installed chart. So every newer value must be optional.
func TestReuseValuesOfReleasedChart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(chart)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "values.yaml"), []byte(read(t, "testdata/released-values.yaml")), 0o644); err != nil {
		t.Fatal(err)
	}
	for values, delay := range map[string]string{
		"":                  "150s",
		read(t, everything): "570s",
		"tls: {peer: {enabled: true, existingSecret: s, caBundle: {configMap: c}}}": "150s",
	} {
		out, err := runHelm(t.Context(), helm(t), values, "template", "quoin", dir, "--is-upgrade", "--values=-")
		if err != nil {
			t.Fatal(err)
		}
		o := parse(t, out)
		expectEnv(t, o, members, map[string]string{"ETCD_MAX_SHUTDOWN_DELAY": delay})
		checkMounts(t, o, members)
	}
}
