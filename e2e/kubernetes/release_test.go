//go:build linux

package kubernetes_test

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/kubernetes/internal/cluster"
)

const chartDir = "../../release/chart/quoin"

// release is a Helm release in a namespace of its own. Its methods fail the spec on an error.
type release struct {
	name string
	ns   *cluster.Namespace

	// Clients of the release use these.
	tls            *tls.Config
	user, password string
}

// newRelease creates the namespace for a release, and deletes it after the spec. It installs nothing.
func newRelease(ctx context.Context) *release {
	GinkgoHelper()
	r := &release{name: "quoin", ns: must(kube.NewNamespace(ctx))}
	logs := r.ns.CollectLogs()
	DeferCleanup(func(ctx SpecContext) error {
		if text := logs.Stop(); CurrentSpecReport().Failed() {
			AddReportEntry("namespace "+r.ns.Name, r.ns.Diagnostics(ctx)+text, ReportEntryVisibilityFailureOrVerbose)
		}
		return r.ns.Delete(ctx)
	}, NodeTimeout(2*time.Minute))
	return r
}

// install installs the chart with the image of the working tree, and waits until Helm considers it ready.
func (r *release) install(ctx context.Context, args ...string) {
	GinkgoHelper()
	repository, tag, _ := strings.Cut(quoinImage, ":")
	// All nodes share the CPUs of one machine, which would not fit the requests of several releases.
	r.helm(ctx, append([]string{"install", r.name, chartDir, "--wait", "--timeout=5m",
		"--set=image.repository=" + repository, "--set=image.tag=" + tag, "--set=resources.requests.cpu=50m"}, args...)...)
}

// upgrade changes values, and waits until Helm considers the release ready.
func (r *release) upgrade(ctx context.Context, args ...string) {
	GinkgoHelper()
	r.helm(ctx, append([]string{"upgrade", r.name, chartDir, "--reuse-values", "--wait", "--timeout=8m"}, args...)...)
}

func (r *release) uninstall(ctx context.Context) {
	GinkgoHelper()
	r.helm(ctx, "uninstall", r.name, "--wait", "--timeout=5m")
}

func (r *release) helm(ctx context.Context, args ...string) string {
	GinkgoHelper()
	By("helm " + strings.Join(args, " "))
	return must(r.ns.Helm(ctx, args...))
}

func (r *release) kubectl(ctx context.Context, args ...string) string {
	GinkgoHelper()
	By("kubectl " + strings.Join(args, " "))
	return must(r.ns.Kubectl(ctx, args...))
}

func (r *release) apply(ctx context.Context, manifest string) {
	GinkgoHelper()
	Expect(r.ns.Apply(ctx, manifest)).To(Succeed())
}

func (r *release) podName(ordinal int) string { return fmt.Sprint(r.name, "-", ordinal) }

func (r *release) claimName(ordinal int) string { return "data-" + r.podName(ordinal) }

// pods returns the pods of the StatefulSet, in order.
func (r *release) pods(ctx context.Context) []cluster.Pod {
	GinkgoHelper()
	return slices.DeleteFunc(must(r.ns.Pods(ctx)), func(p cluster.Pod) bool { return strings.TrimRight(p.Name, "0123456789") != r.name+"-" })
}

// deleteVolume deletes a pod together with its claim.
func (r *release) deleteVolume(ctx context.Context, ordinal int) {
	GinkgoHelper()
	r.kubectl(ctx, "delete", "persistentvolumeclaim/"+r.claimName(ordinal), "pod/"+r.podName(ordinal))
}

// podManifest takes the name, the image and the command.
const podManifest = `
apiVersion: v1
kind: Pod
metadata: {name: %s}
spec:
  restartPolicy: Never
  enableServiceLinks: false
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
  - name: main
    image: %q
    command: %s
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
`

// runPod runs a command in a new pod, expects it to succeed, and returns its output.
func (r *release) runPod(ctx context.Context, image string, command ...string) string {
	GinkgoHelper()
	name := "run-" + strings.ToLower(rand.Text()[:6])
	r.apply(ctx, fmt.Sprintf(podManifest, name, image, must(json.Marshal(command))))
	var pod cluster.Pod
	Eventually(ctx, r.ns.Pods).Should(ContainElement(And(HaveField("Name", name), HaveField("Phase", BeElementOf("Succeeded", "Failed"))), &pod))
	output := r.kubectl(ctx, "logs", name)
	Expect(pod.Phase).To(Equal("Succeeded"), "%s printed:\n%s", command, output)
	return output
}
