//go:build linux

package stacked_test

import (
	"context"
	"net/http"
	"regexp"
	"strconv"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/kubernetes/internal/nodes"
)

// metrics is a page in Prometheus's text format.
type metrics string

// sum adds up the samples whose name and labels match a regular expression.
func (m metrics) sum(series string) (total float64) {
	GinkgoHelper()
	for _, match := range regexp.MustCompile(`(?m)^`+series+` (\S+)$`).FindAllStringSubmatch(string(m), -1) {
		total += must(strconv.ParseFloat(match[1], 64))
	}
	return total
}

func memberMetrics(ctx context.Context, n *nodes.Node) metrics {
	GinkgoHelper()
	return metrics(must(n.Run(ctx, "curl", "--silent", "--fail", "--max-time", "30", "http://127.0.0.1:2381/metrics")))
}

// apiServerState is what an API server reports about itself.
type apiServerState struct {
	startTime float64
	errors    int // responses with a status of 500 or above, to any client
}

func apiServerStates(ctx context.Context, of []*nodes.Node) (states []apiServerState) {
	GinkgoHelper()
	for _, n := range of {
		page := metrics(must(kube.Call(ctx, n, http.MethodGet, "/metrics", "")))
		state := apiServerState{startTime: page.sum("process_start_time_seconds"), errors: int(page.sum(`apiserver_request_total\{code="5.*\}`))}
		Expect(state.startTime).NotTo(BeZero())
		states = append(states, state)
	}
	return states
}
