package monitor

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"quoin.dev/client"
)

func TestUsageFromMetrics(t *testing.T) {
	var readings atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		n := []int{10, 13, 1, 8}[readings.Add(1)-1] // the member restarts before the third reading
		fmt.Fprintf(w, `grpc_server_msg_received_total{grpc_method="Put"} %d
grpc_server_msg_received_total{grpc_method="Range"} 1
grpc_server_handled_total{grpc_code="OK",grpc_method="Put",grpc_type="unary"} %[1]d
grpc_server_handled_total{grpc_code="Unavailable",grpc_method="Put",grpc_type="unary"} %[1]d
etcd_network_client_grpc_sent_bytes_total %[1]d00
etcd_debugging_mvcc_watch_stream_total 2
etcd_debugging_mvcc_slow_watcher_total 5
`, n)
	}))
	defer server.Close()
	var s source
	for _, want := range []float64{3, 7} {
		r, err := s.usage(t.Context(), newScraper(client.Config{}).fetch, server.URL, time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		if len(r.Methods) != 1 || r.Methods[0].Method != "Put" || r.Total.Requests != want || r.Total.Errors != want ||
			r.Total.SentBytes != 100*want || r.Watchers[0].LaggingWatchers != 5 {
			t.Errorf("got %v, want %v puts", r, want)
		}
	}
}
