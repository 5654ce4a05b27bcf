package grpcproxy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/api/version"
	"quoin.dev/pkg/scrape"

	"quoin.dev/server/port/jsonapi"
	"quoin.dev/server/port/probe"
	"quoin.dev/server/port/webguard"
)

const (
	// fetchTimeout bounds an HTTP request to one member.
	fetchTimeout = 5 * time.Second
	// fetchHedge is how long a request may take before the next member is asked too. Until then the order of the endpoints decides,
	// so that consecutive scrapes get the counters of one member.
	fetchHedge = time.Second
	// fetchMaxBytes bounds a response. A member's metrics take about a quarter of a megabyte.
	fetchMaxBytes = 16 << 20
)

// handler returns the HTTP handler of the client port.
func (p *Proxy) handler() http.Handler {
	mux := p.metricsHandler()
	mux.Handle(jsonapi.Path, p.gateway)
	mux.Handle(jsonapi.BetaPath, p.gateway)
	if p.o.EnablePprof {
		webguard.RegisterProfiles(mux)
	}
	return p.refuseForeignPages(mux)
}

// refuseForeignPages keeps web pages away from a port. Browsers may use the name that the proxy advertises.
func (p *Proxy) refuseForeignPages(next http.Handler) http.Handler {
	host := p.o.AdvertiseURL
	if u, err := url.Parse(host); err == nil && u.Host != "" {
		host = u.Host
	}
	return webguard.RefuseForeignPages([]string{host}, next)
}

// metricsHandler serves the paths common to both ports. /metrics returns a member's metrics, and /proxy/metrics the proxy's.
func (p *Proxy) metricsHandler() *http.ServeMux {
	mux := http.NewServeMux()
	probe.Register(mux, clusterHealth{p}, nopObserver{})
	mux.HandleFunc("/proxy/health", func(w http.ResponseWriter, r *http.Request) {
		r = r.Clone(r.Context())
		r.URL.Path = "/health"
		mux.ServeHTTP(w, r)
	})
	mux.Handle("/proxy/metrics", scrape.InTurn(promhttp.HandlerFor(p.metrics, promhttp.HandlerOpts{})))
	mux.Handle("/metrics", scrape.InTurn(http.HandlerFunc(p.serveFromMember)))
	mux.HandleFunc("/version", p.serveVersion)
	return mux
}

// clusterHealth backs the health probes. The proxy is live as long as it responds, and ready when the cluster responds. Liveness
// ignores the cluster, because restarting the proxy would not bring the cluster back.
type clusterHealth struct{ p *Proxy }

func (clusterHealth) ReadLocal(context.Context) error { return nil }

// ReadLatest reads a key, which needs a quorum. With authentication on, members reject the read because the proxy has no user.
// They do so only after catching up with everything committed, so a rejection also counts as healthy.
func (h clusterHealth) ReadLatest(ctx context.Context) error {
	_, err := pb.NewKVClient(h.p.cluster).Range(ctx, &pb.RangeRequest{Key: []byte("health"), CountOnly: true})
	switch rpctypes.Error(err) {
	case rpctypes.ErrUserEmpty, rpctypes.ErrPermissionDenied:
		return nil
	}
	return err
}

func (clusterHealth) Alarms() []*pb.AlarmMember          { return nil }
func (clusterHealth) HasLeader() bool                    { return true }
func (clusterHealth) IsLearner() bool                    { return false }
func (clusterHealth) Health() ([]error, <-chan struct{}) { return nil, nil }
func (clusterHealth) Trusted() error                     { return nil }

// nopObserver discards probe results.
type nopObserver struct{}

func (nopObserver) Health(bool)                {}
func (nopObserver) Check(string, string, bool) {}

// serveFromMember relays a member's response for the same path.
func (p *Proxy) serveFromMember(w http.ResponseWriter, r *http.Request) {
	kind, body, err := p.cluster.fetch(r.Context(), r.URL.Path)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", kind)
	_, _ = w.Write(body)
}

// serveVersion responds like a member. Concurrent requests share a fetch.
func (p *Proxy) serveVersion(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet {
		w.Header().Set("Allow", http.MethodGet)
		http.Error(w, "Method Not Allowed", http.StatusMethodNotAllowed)
		return
	}
	version, err := p.versionFetches.Do(r.Context(), struct{}{}, p.cluster.versionPage)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", version.kind)
	_, _ = w.Write(version.body)
}

// page is the body of an HTTP response, with its content type.
type page struct {
	kind string
	body []byte
}

// versionPage falls back to the Status RPC if members serve no HTTP on their gRPC port.
func (c *cluster) versionPage(ctx context.Context) (page, error) {
	kind, body, err := c.fetch(ctx, "/version")
	if err != nil {
		kind = "application/json"
		body, err = c.versions(ctx)
	}
	return page{kind, body}, err
}

// versions builds the body of /version from a member's status.
func (c *cluster) versions(ctx context.Context) ([]byte, error) {
	status, err := pb.NewMaintenanceClient(c).Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return nil, err
	}
	return json.Marshal(version.Versions{Server: status.Version, Cluster: version.Cluster(status.Version) + ".0", Storage: status.StorageVersion})
}

// fetch sends an HTTP GET to each endpoint in turn, and returns the first successful response.
func (c *cluster) fetch(ctx context.Context, path string) (kind string, body []byte, err error) {
	transport := &http.Transport{DisableKeepAlives: true}
	if c.files != nil {
		transport.TLSClientConfig = c.tls()
	}
	web := &http.Client{Transport: transport, Timeout: fetchTimeout}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		kind string
		body []byte
		err  error
	}
	endpoints := c.Endpoints()
	results := make(chan result, len(endpoints))
	var failures []error
	for next := 0; len(failures) < len(endpoints); next++ {
		var hedge <-chan time.Time
		if next < len(endpoints) {
			hedge = time.After(fetchHedge)
			go func(at string) {
				kind, body, err := fetchFrom(ctx, web, at)
				results <- result{kind, body, err}
			}(c.urlOf(endpoints[next]) + path)
		}
		select {
		case <-hedge:
		case r := <-results:
			if r.err == nil {
				return r.kind, r.body, nil
			}
			failures = append(failures, r.err)
		}
	}
	return "", nil, errors.Join(failures...)
}

// withoutHost matches an endpoint such as :2379, which means this machine.
var withoutHost = regexp.MustCompile(`^(https?://)?(:\d+/?)$`)

// urlOf adds the scheme and the host to an endpoint that has none.
func (c *cluster) urlOf(endpoint string) string {
	endpoint = withoutHost.ReplaceAllString(endpoint, "${1}localhost${2}")
	switch {
	case strings.Contains(endpoint, "://") || strings.HasPrefix(endpoint, "unix"):
		return strings.TrimRight(endpoint, "/")
	case c.files != nil:
		return "https://" + endpoint
	}
	return "http://" + endpoint
}

func fetchFrom(ctx context.Context, web *http.Client, at string) (kind string, body []byte, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at, nil)
	if err != nil {
		return "", nil, err
	}
	answer, err := web.Do(request)
	if err != nil {
		return "", nil, err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return "", nil, fmt.Errorf("%s: %s", at, answer.Status)
	}
	body, err = io.ReadAll(io.LimitReader(answer.Body, fetchMaxBytes))
	return answer.Header.Get("Content-Type"), body, err
}
