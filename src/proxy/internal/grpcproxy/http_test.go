package grpcproxy

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"quoin.dev/api/version"
	"quoin.dev/client"

	"quoin.dev/proxy/internal/kit"
)

func get(t *testing.T, url string) (code int, body string) {
	t.Helper()
	resp, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	content, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(content)
}

// apisix#3348: clients ask for the version before they start, and a proxy without /version stops them.
func TestHTTP(t *testing.T) {
	member := kit.StartMember(t, nil)
	p, _ := start(t, member.ClientAddrs()[0].String(), func(o *Options) {
		o.MetricsAddr, o.EnablePprof = "http://127.0.0.1:0", true
	})
	if _, err := connect(t, p.Addr().String(), nil).Put(testContext(t), "a", "b"); err != nil {
		t.Fatal(err)
	}
	healthy := `{"health":"true","reason":""}`
	for path, want := range map[string]string{
		"/version":       `{"etcdserver":"` + version.API + `"`,
		"/health":        healthy,
		"/proxy/health":  healthy,
		"/livez":         "ok",
		"/readyz":        "ok",
		"/metrics":       "etcd_server_has_leader 1",
		"/proxy/metrics": `grpc_server_handled_total{grpc_code="OK",grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"} 1`,
	} {
		for _, address := range []string{p.Addr().String(), p.metricsPort.Addr().String()} {
			if code, body := get(t, "http://"+address+path); code != http.StatusOK || !strings.Contains(body, want) {
				t.Errorf("%s%s: %d, %.200s", address, path, code, body)
			}
		}
	}
	c := connect(t, p.Addr().String(), nil)
	for range 3 {
		<-c.Watch(client.WithRequireLeader(testContext(t)), "a", client.WithCreatedNotify())
	}
	if _, err := c.Get(testContext(t), "a"); err != nil {
		t.Fatal(err)
	}
	_, metrics := get(t, "http://"+p.metricsPort.Addr().String()+"/proxy/metrics")
	for _, want := range []string{"cache_hits_total 0", "cache_keys_total 0", "cache_misses_total ", "watchers_coalescing_total 2"} {
		if !strings.Contains(metrics, "\netcd_grpc_proxy_"+want) {
			t.Errorf("the metrics have no %s", want)
		}
	}
	if code, _ := get(t, "http://"+p.Addr().String()+"/debug/pprof/"); code != http.StatusOK {
		t.Errorf("profiles: %d", code)
	}
	if code, _ := get(t, "http://"+p.metricsPort.Addr().String()+"/debug/pprof/"); code != http.StatusNotFound {
		t.Errorf("profiles on the port for metrics: %d", code)
	}
	resp, err := http.Post("http://"+p.Addr().String()+"/v3/kv/range", "application/json", strings.NewReader(`{"key":"YQ=="}`))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, err := io.ReadAll(resp.Body); err != nil || !strings.Contains(string(body), `"value":"Yg=="`) {
		t.Errorf("the JSON gateway: %s, %v", body, err)
	}
	member.Stop()
	if code, body := get(t, "http://"+p.Addr().String()+"/health"); code != http.StatusServiceUnavailable || !strings.Contains(body, `"health":"false"`) {
		t.Errorf("without the cluster: %d, %s", code, body)
	}
	if code, _ := get(t, "http://"+p.Addr().String()+"/livez"); code != http.StatusOK {
		t.Error("a restart of the proxy would not bring the cluster back")
	}
}

func TestMetricsSkipAPausedMember(t *testing.T) {
	t.Parallel()
	ended := make(chan error, 1)
	paused := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/metrics" {
			<-r.Context().Done()
			ended <- nil
		}
	}))
	defer paused.Close()
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/metrics" && len(ended) == 0 {
			_, _ = io.WriteString(w, "while the first request was pending")
		}
	}))
	defer other.Close()
	p, _ := start(t, paused.URL, func(o *Options) { o.Cluster.Endpoints = append(o.Cluster.Endpoints, other.URL) })
	ctx, cancel := context.WithTimeout(t.Context(), fetchTimeout-time.Second)
	defer cancel()
	if _, body, err := p.cluster.fetch(ctx, "/metrics"); err != nil || len(body) == 0 {
		t.Errorf("got %q, %v", body, err)
	}
}

func TestVersionDoesNotWaitForFetchesThatHang(t *testing.T) {
	const hanging = 3
	var fetches atomic.Int32
	arrived, release := make(chan struct{}, hanging), make(chan struct{})
	member := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/version" && fetches.Add(1) <= hanging {
			arrived <- struct{}{}
			<-release
		}
	}))
	defer member.Close()
	p, _ := start(t, member.URL, nil)
	var clients sync.WaitGroup
	for range hanging {
		clients.Go(func() {
			if code, body := get(t, "http://"+p.Addr().String()+"/version"); code != http.StatusOK {
				t.Errorf("status %d: %s", code, body)
			}
		})
		<-arrived
	}
	close(release)
	clients.Wait()
}
