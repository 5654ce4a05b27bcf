package probe

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

// The metrics that etcd and quoin have about their settings.
const (
	quotaBytes     = "etcd_server_quota_backend_bytes"
	featureEnabled = "etcd_server_feature_enabled"
	processStart   = "process_start_time_seconds"
)

const (
	// restartWait covers a member's attempt to connect to a peer URL that does not respond.
	restartWait = 5 * time.Second
	// settingsWait bounds the request for those metrics, which a diagnosis can do without.
	settingsWait = time.Second
	// restartInterval is how often warm rounds repeat the checks, each of which costs the members some handshakes.
	restartInterval = 30 * time.Second
)

// restartState keeps the latest results, by member ID, between rounds.
type restartState struct {
	latest  map[uint64]*diagnosis.Restart
	started time.Time
	running chan map[uint64]*diagnosis.Restart // nil unless the checks are in progress
}

// startRestartChecks begins to find what would fail at the next restart, if that is due. Without a quorum, the present matters more.
func (p *Prober) startRestartChecks(f *diagnosis.Facts) {
	s := &p.restarts
	if !p.warm || f.Read != "" {
		*s = restartState{}
	}
	if f.Read != "" || s.running != nil || time.Since(s.started) < restartInterval {
		return
	}
	members, wait := slices.Clone(f.Members), restartWait
	if slices.ContainsFunc(members, func(m diagnosis.Member) bool { return m.Status == nil }) {
		wait = min(wait, p.timeout) // its peers may wait for a member that has just frozen
	}
	ctx, cancel := p.requestContext(wait)
	results := map[uint64]*diagnosis.Restart{}
	var checking sync.WaitGroup
	for _, m := range members {
		if m.Status == nil {
			continue
		}
		t := p.target(m.Endpoint)
		if c, err := p.connect(t); err == nil {
			r := new(diagnosis.Restart)
			results[m.Listed.GetID()] = r
			checking.Go(func() {
				*r = askRestart(ctx, c, t, m)
				p.addSettings(r, m)
				r.ClientURLTrouble = p.tryClientURLs(ctx, m, members)
			})
		}
	}
	done := make(chan map[uint64]*diagnosis.Restart, 1)
	s.running, s.started = done, time.Now()
	p.running.Go(func() {
		defer cancel()
		checking.Wait()
		tryPeerURLs(ctx, members, results)
		done <- results
	})
}

// finishRestartChecks sets Restart of the members that have responded. A warm round does not wait, and uses the latest results.
func (p *Prober) finishRestartChecks(f *diagnosis.Facts) {
	s := &p.restarts
	if s.running != nil && (!p.warm || len(s.running) > 0) {
		s.latest, s.running = <-s.running, nil
	}
	f.Now = time.Now()
	for i := range f.Members {
		m := &f.Members[i]
		if m.Status == nil {
			delete(s.latest, m.Listed.GetID()) // it may return with other settings
		}
		m.Restart = s.latest[m.Listed.GetID()]
	}
}

// askRestart has a quoin member run its check. Of any other member, only the certificate of the client port is known.
func askRestart(ctx context.Context, c *client.Client, t *target, m diagnosis.Member) (r diagnosis.Restart) {
	if m.Software.Implementation == "quoin" {
		_, report, err := statusWith(ctx, c, restartCheck)
		switch {
		case err != nil && !errors.Is(err, context.Canceled):
			r.Trouble = explainTransport(err)
		case report.restart != nil && report.member == m.Listed.GetID(): // behind a load balancer, another member may respond
			return *report.restart
		}
	}
	if cert := t.certificate.Load(); cert != nil {
		r.Lifetimes = []diagnosis.Lifetime{{Use: "client", NotBefore: cert.NotBefore, NotAfter: cert.NotAfter}}
	}
	return r
}

// addSettings adds what etcd reports too: the quota, the feature gates and the start time.
func (p *Prober) addSettings(r *diagnosis.Restart, m diagnosis.Member) {
	if r.Settings == nil {
		r.Settings = map[string]string{}
	}
	r.Gates = map[string]bool{}
	samples, _ := p.fetchMetrics(m.Endpoint, min(p.timeout, settingsWait), serverID, quotaBytes, featureEnabled, processStart)
	if linksFromMetrics(samples).member != m.Listed.GetID() {
		samples = nil
	}
	for _, s := range samples {
		switch s.Name {
		case quotaBytes:
			r.Settings[diagnosis.QuotaSetting] = strconv.FormatInt(max(int64(s.Value), 0), 10)
		case featureEnabled:
			r.Gates[oneLine(s.Labels["name"])] = s.Value > 0
		case processStart:
			r.Started = time.UnixMilli(int64(s.Value * 1000))
		}
	}
	if quota := m.Status.DbSizeQuota; quota > 0 {
		r.Settings[diagnosis.QuotaSetting] = strconv.FormatInt(quota, 10)
	}
}

// cleanRestart makes the texts of a member's report fit for findings. r may be nil.
func cleanRestart(r *diagnosis.Restart) *diagnosis.Restart {
	if r == nil {
		return nil
	}
	unusable := map[string]string{}
	for port, reason := range r.Unusable {
		unusable[oneLine(port)] = oneLine(reason)
	}
	r.Unusable = unusable
	for flag, value := range r.Settings {
		r.Settings[flag] = oneLine(value)
	}
	for i, l := range r.Lifetimes {
		r.Lifetimes[i].File = oneLine(l.File)
	}
	for i, c := range r.UntrustedClients {
		r.UntrustedClients[i] = diagnosis.UntrustedClient{Subject: oneLine(c.Subject), Issuer: oneLine(c.Issuer), Host: oneLine(c.Host)}
	}
	for i, d := range r.Dials {
		r.Dials[i].Error = oneLine(d.Error)
	}
	return r
}
