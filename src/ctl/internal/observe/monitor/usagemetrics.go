package monitor

import (
	"context"
	"errors"
	"math"
	"strings"
	"time"

	"quoin.dev/api/usagepb"
	"quoin.dev/ctl/internal/observe/probe"
)

// The metrics of etcd that stand in for the Usage service.
const (
	receivedMessages = "grpc_server_msg_received_total"
	receivedBytes    = "etcd_network_client_grpc_received_bytes_total"
	sentBytes        = "etcd_network_client_grpc_sent_bytes_total"
	watchStreams     = "etcd_debugging_mvcc_watch_stream_total"
	watchers         = "etcd_debugging_mvcc_watcher_total"
	slowWatchers     = "etcd_debugging_mvcc_slow_watcher_total"
	residentBytes    = "process_resident_memory_bytes"
)

// minMetricsGap is the shortest time between two readings from which rates are computed.
const minMetricsGap = 500 * time.Millisecond

// usage returns the load since the previous call. Without one, or after the member has restarted, it reads the metrics twice.
func (s *source) usage(ctx context.Context, fetch fetcher, endpoint string, timeout time.Duration) (*usagepb.TopResponse, error) {
	for range 2 {
		await(ctx, time.After(minMetricsGap-time.Since(s.time)))
		before, since := s.totals, s.time
		if err := s.readUsage(ctx, fetch, endpoint, timeout); err != nil {
			return nil, err
		}
		if increase := s.totals.ratesSince(before, 1); before != nil && increase != nil {
			return s.response(increase, s.time.Sub(since)), nil
		}
	}
	return nil, errors.New("the counters in /metrics went down")
}

func (s *source) readUsage(ctx context.Context, fetch fetcher, endpoint string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	samples, err := fetch(ctx, endpoint,
		receivedMessages, handled, receivedBytes, sentBytes, watchStreams, watchers, slowWatchers, residentBytes)
	if err != nil {
		return err
	}
	s.time, s.totals, s.gauges = time.Now(), counters{}, map[string]int64{}
	for _, sample := range samples {
		switch {
		case math.IsNaN(sample.Value) || math.IsInf(sample.Value, 0):
		case sample.Name == receivedMessages:
			s.totals[counter{name: receivedMessages + " " + methodOf(sample)}] += sample.Value
		case sample.Name == handled:
			if sample.Labels["grpc_type"] == "unary" && sample.Labels["grpc_code"] != "OK" {
				s.totals[counter{name: handled + " " + methodOf(sample)}] += sample.Value
			}
		case sample.Name == receivedBytes, sample.Name == sentBytes:
			s.totals[counter{name: sample.Name}] += sample.Value
		default:
			s.gauges[sample.Name] = int64(sample.Value)
		}
	}
	return nil
}

// methodOf names a method as the Usage service does.
func methodOf(s probe.Sample) string {
	if s.Labels["grpc_service"] == "grpc.health.v1.Health" {
		return "Health" + s.Labels["grpc_method"]
	}
	return s.Labels["grpc_method"]
}

func (s *source) response(increase counters, window time.Duration) *usagepb.TopResponse {
	r := &usagepb.TopResponse{
		WindowSeconds: window.Seconds(),
		Total:         &usagepb.Cost{ReceivedBytes: increase[counter{name: receivedBytes}], SentBytes: increase[counter{name: sentBytes}]},
		Memory:        &usagepb.Memory{ProcessBytes: s.gauges[residentBytes]},
	}
	for c, requests := range increase {
		if method, ok := strings.CutPrefix(c.name, receivedMessages+" "); ok && requests > 0 {
			cost := &usagepb.Cost{Requests: requests, Errors: increase[counter{name: handled + " " + method}]}
			r.Methods = append(r.Methods, &usagepb.Consumer{Method: method, Cost: cost})
			r.Total.Requests += cost.Requests
			r.Total.Errors += cost.Errors
		}
	}
	if s.gauges[watchStreams] > 0 {
		r.Watchers = []*usagepb.Watchers{{Streams: s.gauges[watchStreams], Watchers: s.gauges[watchers], LaggingWatchers: s.gauges[slowWatchers]}}
	}
	return r
}
