package proxysoak

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/internal/launch"
)

const (
	// soakVariable enables TestProxySoak and holds its duration.
	soakVariable = "QUOIN_PROXY_SOAK"
	// minSoak lets the heap reach its steady size, which takes a few collections, by the middle of the early window.
	minSoak     = 8 * time.Minute
	soakSamples = 60
	// drainTimeout bounds the wait for the proxy to release what its clients held.
	drainTimeout = 3 * time.Minute
)

// soakGauge is a metric that must stay flat.
type soakGauge struct {
	name   string
	member bool    // read from the member instead of the proxy
	growth float64 // largest allowed ratio of the late window to the early one
	drains bool    // must return to its initial value plus slack once the clients have left
	slack  float64
}

var soakGauges = []soakGauge{
	{name: "process_resident_memory_bytes", growth: 1.10},
	// The heap goal is twice the live heap. Unlike the heap in use, it does not depend on the time since the last collection.
	{name: "go_memstats_next_gc_bytes", growth: 1.10},
	{name: "go_goroutines", growth: 1.03, drains: true, slack: 10},
	{name: "process_open_fds", growth: 1.03, drains: true, slack: 2},
	{name: "etcd_debugging_mvcc_watcher_total", member: true, growth: 1.03, drains: true},
}

// soakSample has the value of each of soakGauges by name.
type soakSample map[string]float64

// TestProxySoak runs 1000 clients that connect, watch, renew a lease and leave against a quoin-proxy process. It fails if a client sees an
// error, if a gauge grows from the second quarter of the run to the last, or if the proxy keeps resources after all clients have left.
//
//	QUOIN_PROXY_SOAK=1h go test ./e2e/proxysoak -v -count 1 -timeout 0
func TestProxySoak(t *testing.T) {
	duration := soakDuration(t)
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	p := &proxied{backend: start(ctx, t, "member", build.Server, func(m *launch.Member) { launch.Bootstrap(m) })}
	p.proxy = start(ctx, t, "proxy", build.Proxy, func(m *launch.Member) { m.AsProxy([]string{p.backend.ClientURL}) })
	if err := p.soak(ctx, duration, t.Output()); err != nil {
		t.Errorf("%v\nlast log lines of the proxy:\n%s\nof the member:\n%s", err, p.proxy.Tail(), p.backend.Tail())
	}
}

// proxied is a gRPC proxy in front of one member.
type proxied struct{ proxy, backend *launch.Member }

func start(ctx context.Context, t *testing.T, name, pkg string, configure func(*launch.Member)) *launch.Member {
	binary, err := build.UnderTest(ctx, pkg)
	if err != nil {
		t.Fatal(err)
	}
	m, err := launch.New(ctx, name, binary, t.TempDir(), "http")
	if err != nil {
		t.Fatal(err)
	}
	configure(m)
	t.Cleanup(func() { _ = m.Kill() })
	if err := launch.Start(ctx, m); err != nil {
		t.Fatal(err)
	}
	return m
}

func soakDuration(t *testing.T) time.Duration {
	text := os.Getenv(soakVariable)
	if text == "" {
		t.Skipf("set %s to a duration, such as 1h", soakVariable)
	}
	duration, err := time.ParseDuration(text)
	if err != nil || duration < minSoak {
		t.Fatalf("%s=%s: want a duration of at least %v", soakVariable, text, minSoak)
	}
	// A test that times out would leave the member and the proxy running.
	if deadline, ok := t.Deadline(); ok && time.Until(deadline) < duration+2*drainTimeout {
		t.Fatal("the test could time out before the soak ends; add -timeout 0")
	}
	return duration
}

func (p *proxied) soak(ctx context.Context, duration time.Duration, out io.Writer) error {
	initial, err := p.sample(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, "before:", initial)
	clients := startChurn(ctx, p.proxy.Endpoint())
	samples, err := p.record(clients.ctx, duration, out)
	if err := errors.Join(clients.stop(), err); err != nil {
		return err
	}
	fmt.Fprintf(out, "%d connections, %d renewals, %d events\n", clients.connections.Load(), clients.renewals.Load(), clients.events.Load())
	return errors.Join(checkFlat(samples, out), p.awaitDrained(ctx, initial, out))
}

// record takes soakSamples samples, evenly spread over duration.
func (p *proxied) record(ctx context.Context, duration time.Duration, out io.Writer) ([]soakSample, error) {
	var samples []soakSample
	began := time.Now()
	for range soakSamples {
		if err := sleep.For(ctx, duration/soakSamples); err != nil {
			return nil, err
		}
		s, err := p.sample(ctx)
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(out, "%v: %v\n", time.Since(began).Round(time.Second), s)
		samples = append(samples, s)
	}
	return samples, nil
}

func (p *proxied) sample(ctx context.Context) (soakSample, error) {
	s := soakSample{}
	for _, g := range soakGauges {
		url := p.proxy.ClientURL + "/proxy/metrics"
		if g.member {
			url = p.backend.ClientURL + "/metrics"
		}
		var err error
		if s[g.name], err = readGauge(ctx, url, g.name); err != nil {
			return nil, fmt.Errorf("read %s from %s: %w", g.name, url, err)
		}
	}
	return s, nil
}

func readGauge(ctx context.Context, url, name string) (value float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, churnTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	_, rest, _ := strings.Cut(string(page), "\n"+name+" ")
	_, scanErr := fmt.Sscan(rest, &value)
	return value, errors.Join(err, scanErr)
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

func (s soakSample) String() string {
	var fields []string
	for _, g := range soakGauges {
		fields = append(fields, fmt.Sprintf("%s=%.0f", g.name, s[g.name]))
	}
	return strings.Join(fields, " ")
}

func (p *proxied) awaitDrained(ctx context.Context, initial soakSample, out io.Writer) error {
	for deadline := time.Now().Add(drainTimeout); ; {
		s, err := p.sample(ctx)
		if err != nil {
			return err
		}
		if err := checkDrained(initial, s); err == nil || time.Now().After(deadline) {
			fmt.Fprintln(out, "after:", s)
			return err
		}
		if err := sleep.For(ctx, time.Second); err != nil {
			return err
		}
	}
}

// checkFlat compares the median of the last quarter of the samples with that of the second. The first quarter is warmup.
func checkFlat(samples []soakSample, out io.Writer) error {
	var errs []error
	quarter := len(samples) / 4
	for _, g := range soakGauges {
		var series []float64
		for _, s := range samples {
			series = append(series, s[g.name])
		}
		early, late := median(series[quarter:2*quarter]), median(series[3*quarter:])
		line := fmt.Sprintf("%s: early %.0f, late %.0f, ratio %.3f, limit %.2f", g.name, early, late, late/early, g.growth)
		fmt.Fprintln(out, line)
		if early == 0 || late > early*g.growth { // a gauge at zero under this load measures nothing
			errs = append(errs, errors.New(line))
		}
	}
	return errors.Join(errs...)
}

func checkDrained(initial, now soakSample) error {
	var errs []error
	for _, g := range soakGauges {
		if g.drains && now[g.name] > initial[g.name]+g.slack {
			errs = append(errs, fmt.Errorf("%s: %v before the first client, %v after the last has left", g.name, initial[g.name], now[g.name]))
		}
	}
	return errors.Join(errs...)
}

func TestSoakVerdict(t *testing.T) {
	for _, c := range []struct {
		name          string
		value         func(sample int) int
		flat, drained bool
	}{
		{"constant", func(int) int { return 1000 }, true, true},
		{"sawtooth", func(i int) int { return 1000 - 200*(i%3) }, true, true},
		{"growth during warmup", func(i int) int { return min(100*i, 1000) }, true, false},
		{"leak", func(i int) int { return 1000 + 5*i }, false, false},
		{"always zero", func(int) int { return 0 }, false, true},
	} {
		for _, g := range soakGauges {
			samples := make([]soakSample, soakSamples)
			for i := range samples {
				samples[i] = soakSample{}
				for _, other := range soakGauges {
					samples[i][other.name] = 1000
				}
				samples[i][g.name] = float64(c.value(i))
			}
			if err := checkFlat(samples, io.Discard); (err == nil) != c.flat {
				t.Errorf("%s, %s: checkFlat = %v", c.name, g.name, err)
			}
			if err := checkDrained(samples[0], samples[soakSamples-1]); (err == nil) != (c.drained || !g.drains) {
				t.Errorf("%s, %s: checkDrained = %v", c.name, g.name, err)
			}
		}
	}
}
