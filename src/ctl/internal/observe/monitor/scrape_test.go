package monitor

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/observe/probe"
)

// page serves metrics in which every counter has the same value.
type page int

func (p *page) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprintf(w, `grpc_server_handled_total{grpc_code="OK",grpc_method="Range"} %[1]d
grpc_server_handled_total{grpc_code="PermissionDenied",grpc_method="Range"} %[1]d
grpc_server_handled_total{grpc_code="Unavailable",grpc_method="Put"} %[1]d
grpc_server_handled_total{grpc_code="Unavailable",grpc_method="Watch"} %[1]d
etcd_server_request_duration_seconds_bucket{type="Put",le="0.1"} 0
etcd_server_request_duration_seconds_bucket{type="Put",le="0.2"} %[1]d
etcd_server_request_duration_seconds_bucket{type="Put",le="+Inf"} %[1]d
etcd_server_request_duration_seconds_bucket{type="Compaction",le="+Inf"} %[1]d
etcd_disk_wal_fsync_duration_seconds_bucket{le="8"} 0
etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} %[1]d
etcd_debugging_mvcc_events_total %[1]d
`, int(*p))
}

// fetchFrom serves each endpoint, which is an index, from its page. It uses no network, so that time can be simulated.
func fetchFrom(pages [][]probe.Sample) fetcher {
	return func(_ context.Context, endpoint string, _ ...string) ([]probe.Sample, error) {
		i, err := strconv.Atoi(endpoint)
		return pages[i], err
	}
}

func (p page) samples(t *testing.T) []probe.Sample {
	server := httptest.NewServer(&p)
	defer server.Close()
	samples, err := probe.FetchMetrics(t.Context(), client.Config{}, server.URL, handled, requestBuckets, fsyncBuckets, commitBuckets, watchEvents)
	if err != nil {
		t.Fatal(err)
	}
	return samples
}

func line(id uint64, endpoint string) diagnosis.Line {
	return diagnosis.Line{Member: diagnosis.Member{Listed: &pb.Member{ID: id}, Endpoint: endpoint, Status: &pb.StatusResponse{}}}
}

func TestChartsHaveNoSpikes(t *testing.T) {
	const (
		none = "NaN NaN NaN NaN NaN NaN NaN NaN"
		one  = "10 5 5 150 199 8000 NaN 5"
		two  = "20 10 10 150 199 8000 NaN 10"
	)
	steps := []struct {
		name    string
		seconds time.Duration
		pages   []page
		want    string
	}{
		{"first scrape", 2, []page{100}, none},
		{"join", 2, []page{110, 9000}, one},
		{"both", 2, []page{120, 9010}, two},
		{"restart", 2, []page{130, 500}, one},
		{"leave", 2, []page{140}, one},
		{"return", 2, []page{150, 7000}, one},
		{"idle", 2, []page{150, 7000}, "0 0 0 NaN NaN NaN NaN 0"},
		{"pause", 60, []page{900, 8000}, none},
	}
	samples := make([][][]probe.Sample, len(steps))
	for i, step := range steps {
		for _, p := range step.pages {
			samples[i] = append(samples[i], p.samples(t))
		}
	}
	synctest.Test(t, func(t *testing.T) {
		var s scraper
		for i, step := range steps {
			time.Sleep(step.seconds * time.Second) // the clock is simulated
			var members []diagnosis.Line
			for id := range step.pages {
				members = append(members, line(uint64(id), strconv.Itoa(id)))
			}
			s.fetch = fetchFrom(samples[i])
			rates, _ := s.scrape(t.Context(), members)
			var got []string
			for _, c := range history(nil).add(time.Now(), rates).charts() {
				for _, series := range c.Series {
					got = append(got, fmt.Sprintf("%.0f", series.Points[0].Value))
				}
			}
			if strings.Join(got, " ") != step.want {
				t.Errorf("%s: got %v, want %s", step.name, got, step.want)
			}
		}
	})
}

func TestMembersWithoutMetrics(t *testing.T) {
	good := httptest.NewTLSServer(new(page))
	defer good.Close()
	moved := httptest.NewServer(http.RedirectHandler(good.URL, http.StatusFound))
	defer moved.Close()
	s := newScraper(client.Config{TLS: good.Client().Transport.(*http.Transport).TLSClientConfig})
	down := diagnosis.Line{Member: diagnosis.Member{Listed: &pb.Member{ID: 3, Name: "three"}}}
	_, got := s.scrape(t.Context(), []diagnosis.Line{line(1, good.Listener.Addr().String()), line(2, moved.URL), down})
	if want := []string{"2: /metrics is not served (HTTP status 302)", "three: the member is unreachable"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
