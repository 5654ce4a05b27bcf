//go:build linux

package stacked_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/kubernetes/internal/nodes"
)

const controllerManager, scheduler = "kube-controller-manager", "kube-scheduler"

// outcome is what the cluster's users saw of one phase.
type outcome struct {
	results

	serverErrors int // responses to any client, including kubelets and controllers; a restart loses the count
	restarts     int // of API servers
	lostLeases   int // of the controller manager and the scheduler
	rollouts     int
}

// observer runs the phases of a spec under load, and keeps a table of their outcomes.
type observer struct {
	clients  clients
	rollouts *atomic.Int64
	table    strings.Builder
}

func newObserver(ctx context.Context) *observer {
	GinkgoHelper()
	o := &observer{rollouts: startRollouts(ctx)}
	o.table.WriteString("\n| phase | seconds | requests | failed | slowest, ms | 5xx responses | API server restarts | lost leases | rollouts |\n")
	DeferCleanup(func() { AddReportEntry("phases", o.table.String()) })
	return o
}

// phase runs f while clients use the API servers of some nodes. Whatever f does, no read may be stale.
func (o *observer) phase(ctx context.Context, name string, to []*nodes.Node, f func()) outcome {
	GinkgoHelper()
	By(name)
	holders := leaseHolders(ctx)
	to = slices.Clone(to)
	before, rolloutsBefore, start := apiServerStates(ctx, to), o.rollouts.Load(), time.Now()
	stop := o.clients.start(ctx, to)
	defer stop()
	f()
	out := outcome{rollouts: int(o.rollouts.Load() - rolloutsBefore)}
	took := time.Since(start)
	for lease, holder := range leaseHolders(ctx) {
		if holder != holders[lease] {
			out.lostLeases++
		}
	}
	out.results = stop()
	for i, after := range apiServerStates(ctx, to) {
		if after.startTime != before[i].startTime {
			out.restarts++
			before[i].errors = 0
		}
		out.serverErrors += after.errors - before[i].errors
	}

	row := fmt.Sprintf("| %s | %.0f | %d | %d | %d | %d | %d | %d | %d |\n", name, took.Seconds(),
		out.requests, len(out.failures), out.slowest.Milliseconds(), out.serverErrors, out.restarts, out.lostLeases, out.rollouts)
	o.table.WriteString(row)
	GinkgoWriter.Print(row)
	for _, err := range out.failures[:min(len(out.failures), 3)] {
		GinkgoWriter.Println(err)
	}
	Expect(out.failures).NotTo(ContainElement(MatchError(errStale)))
	return out
}

// leaseHolders waits until both leader leases have been renewed, and returns the processes that hold them. The names start with the node's.
func leaseHolders(ctx context.Context) map[string]string {
	GinkgoHelper()
	holders, now := map[string]string{}, time.Now()
	for _, name := range []string{controllerManager, scheduler} {
		var lease struct {
			Spec struct {
				HolderIdentity string
				RenewTime      time.Time
			}
		}
		Eventually(ctx, func() (time.Time, error) {
			err := getJSON(ctx, nil, "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/"+name, &lease)
			return lease.Spec.RenewTime, err
		}).Should(BeTemporally(">", now), "the renewal of %s", name)
		holders[name] = lease.Spec.HolderIdentity
	}
	return holders
}
