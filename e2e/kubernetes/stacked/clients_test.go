//go:build linux

package stacked_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/kubernetes/internal/cluster"
	"quoin.dev/quoin/e2e/kubernetes/internal/nodes"
)

const (
	configMaps = "/api/v1/namespaces/default/configmaps"
	// requestTimeout is the one that Kubernetes uses to renew a leader lease.
	requestTimeout = 5 * time.Second
	// requestInterval is the time between two requests to one API server.
	requestInterval = 200 * time.Millisecond
)

// errStale reports a response without a config map whose creation had been acknowledged.
var errStale = errors.New("an acknowledged write is missing")

// clients create, get and list config maps. They start requests at a fixed rate, and do not retry.
type clients struct {
	created atomic.Int64

	mu           sync.Mutex // guards the fields below
	acknowledged []string
	results      results
}

// results are what the clients saw.
type results struct {
	requests int
	failures []error
	slowest  time.Duration
}

// start sends requests to the API servers of some nodes until stop is called. A read asks for the latest write through any of them.
func (c *clients) start(ctx context.Context, to []*nodes.Node) (stop func() results) {
	GinkgoHelper()
	Expect(c.create(ctx, to[0])).To(Succeed())
	c.results = results{}
	kinds := []func(context.Context, *nodes.Node) error{c.create, c.get, c.list}
	var running sync.WaitGroup
	done := make(chan struct{})
	running.Go(func() {
		ticker := time.NewTicker(requestInterval)
		defer ticker.Stop()
		for turn := 0; ; turn++ {
			select {
			case <-done:
				return
			case <-ticker.C:
			}
			for i, n := range to {
				running.Go(func() { c.send(ctx, n, kinds[(turn+i)%len(kinds)]) })
			}
		}
	})
	return sync.OnceValue(func() results {
		close(done)
		running.Wait()
		return c.results
	})
}

func (c *clients) send(ctx context.Context, n *nodes.Node, request func(context.Context, *nodes.Node) error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	start := time.Now()
	err := request(ctx, n)
	took := time.Since(start)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.results.requests++
	c.results.slowest = max(c.results.slowest, took)
	if err != nil {
		c.results.failures = append(c.results.failures, fmt.Errorf("%s: %w", start.Format(time.TimeOnly), err))
	}
}

func (c *clients) create(ctx context.Context, n *nodes.Node) error {
	name := fmt.Sprint("client-", c.created.Add(1))
	if _, err := kube.Call(ctx, n, http.MethodPost, configMaps, fmt.Sprintf("metadata: {name: %s, labels: {name: %[1]s}}", name)); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acknowledged = append(c.acknowledged, name)
	return nil
}

func (c *clients) latest() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.acknowledged[len(c.acknowledged)-1]
}

func (c *clients) get(ctx context.Context, n *nodes.Node) error {
	_, err := kube.Call(ctx, n, http.MethodGet, configMaps+"/"+c.latest(), "")
	if status, ok := errors.AsType[*cluster.StatusError](err); ok && status.Code == http.StatusNotFound {
		return fmt.Errorf("%w: %w", errStale, err)
	}
	return err
}

// list is served from the API server's cache, which depends on a watch and its progress notifications.
func (c *clients) list(ctx context.Context, n *nodes.Node) error {
	name := c.latest()
	names, err := listNames(ctx, n, "name%3D"+name)
	if err == nil && !slices.Contains(names, name) {
		return fmt.Errorf("%w: %s does not list %s", errStale, n.Name, name)
	}
	return err
}

// expectIntact fails unless every API server has every acknowledged write. The clients must be stopped.
func (c *clients) expectIntact(ctx context.Context) {
	GinkgoHelper()
	for _, n := range kube.Nodes {
		names := must(listNames(ctx, n, "name"))
		slices.Sort(names)
		missing := slices.DeleteFunc(slices.Clone(c.acknowledged), func(name string) bool {
			_, found := slices.BinarySearch(names, name)
			return found
		})
		Expect(missing).To(BeEmpty(), "acknowledged writes that %s lacks", n.Name)
	}
}

func listNames(ctx context.Context, n *nodes.Node, selector string) (names []string, err error) {
	var list struct {
		Items []struct{ Metadata struct{ Name string } }
	}
	err = getJSON(ctx, n, configMaps+"?labelSelector="+selector, &list)
	for _, item := range list.Items {
		names = append(names, item.Metadata.Name)
	}
	return names, err
}

func getJSON(ctx context.Context, n *nodes.Node, path string, object any) error {
	content, err := kube.Call(ctx, n, http.MethodGet, path, "")
	if err != nil {
		return err
	}
	return json.Unmarshal(content, object)
}
